package holdfast;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The client port of a node. The host stays a name, and is resolved for each connection. */
record Address(String host, int port) {
  private static final Pattern FORM =
      Pattern.compile("(?:\\[([0-9a-fA-F:.]+(?:%[\\w.-]+)?)\\]|([\\w.-]+)):(\\d{1,5})");

  static Optional<Address> parse(String text) {
    Matcher parts = FORM.matcher(text);
    int port = parts.matches() ? Integer.parseInt(parts.group(3)) : 0;
    if (port < 1 || port > 65_535) {
      return Optional.empty();
    }
    return Optional.of(new Address(parts.group(parts.group(1) == null ? 2 : 1), port));
  }

  /**
   * On Java 17, a record's generated {@code equals} keeps its class loader from being collected.
   */
  @Override
  public boolean equals(Object other) {
    return other instanceof Address that && port == that.port && host.equals(that.host);
  }

  @Override
  public int hashCode() {
    return 31 * host.hashCode() + port;
  }

  @Override
  public String toString() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }
}
