package holdfast;

import static holdfast.HoldfastException.badRequest;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Set;

/** Checks the arguments of calls before anything is sent. All failures are BAD_REQUEST. */
final class Checks {
  static final int NAME_BYTES_MAX = 512;
  static final Duration DAY = Duration.ofDays(1);

  private Checks() {}

  static <T> T given(String what, T value) {
    if (value == null) {
      throw badRequest(what + " is null");
    }
    return value;
  }

  /**
   * {@code getBytes} would turn an unpaired surrogate into "?", so two names would share a lock.
   */
  static String text(String what, String text, int bytesMax) {
    int bytes = 0;
    for (int at = 0; at < given(what, text).length(); ) {
      int point = text.codePointAt(at);
      if (Character.getType(point) == Character.SURROGATE) {
        throw badRequest(what + " has an unpaired surrogate, which UTF-8 cannot encode");
      }
      bytes += point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x1_0000 ? 3 : 4;
      at += Character.charCount(point);
    }
    if (bytes > bytesMax) {
      throw badRequest(what + " has " + bytes + " bytes of UTF-8; give at most " + bytesMax);
    }
    return text;
  }

  static String label(String what, String text, int bytesMax) {
    if (text(what, text, bytesMax).isEmpty()) {
      throw badRequest(what + " is empty");
    }
    for (int at = 0; at < text.length(); at++) {
      if (Character.isISOControl(text.charAt(at))) {
        throw badRequest(what + " has a control character at position " + at);
      }
    }
    return text;
  }

  /** The relative name is checked by itself, so that no prefix can make a bad one valid. */
  static String name(String prefix, String name) {
    label("the name", name, NAME_BYTES_MAX);
    return prefix.isEmpty() ? name : text("the full name", prefix + name, NAME_BYTES_MAX);
  }

  static List<String> names(String prefix, Collection<String> given) {
    List<String> names = given("the set", given).stream().map(each -> name(prefix, each)).toList();
    int bytes = names.stream().mapToInt(each -> each.getBytes(UTF_8).length).sum();
    boolean isDistinct = Set.copyOf(names).size() == names.size();
    if (names.isEmpty() || names.size() > 64 || bytes > 30_000 || !isDistinct) {
      throw badRequest("a set needs 1 to 64 distinct names, of at most 30,000 bytes in all");
    }
    return names;
  }

  /** Rounds up to whole ms. */
  static long ms(String what, Duration value, Duration least, Duration most) {
    if (given(what, value).compareTo(least) < 0 || value.compareTo(most) > 0) {
      throw badRequest(what + " is " + value + "; give " + least + " to " + most);
    }
    return Clock.toMs(value.toNanos());
  }

  /** Any length from 0 on, in ns. What is longer than a century never ends. */
  static long nanos(String what, Duration value) {
    if (given(what, value).isNegative()) {
      throw badRequest(what + " is " + value + "; it must not be negative");
    }
    return value.compareTo(Duration.ofNanos(Clock.NEVER)) > 0 ? Clock.NEVER : value.toNanos();
  }
}
