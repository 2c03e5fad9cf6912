package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * An array that a node has sent, such as a reply. Positions are those of the protocol's reference.
 * What is nil or missing reads as 0, false or empty.
 */
final class Row {
  private static final Row EMPTY = new Row(new Object[0]);

  /** A map that a node has sent. */
  record Keyed(Map<Object, Object> values) {
    long number(String key) {
      return numberOf(values.get(key));
    }

    boolean flag(String key) {
      return Boolean.TRUE.equals(values.get(key));
    }

    String text(String key) {
      return textOf(values.get(key));
    }

    Row row(String key) {
      return rowOf(values.get(key));
    }
  }

  private final Object[] values;

  Row(Object[] values) {
    this.values = values;
  }

  int size() {
    return values.length;
  }

  boolean has(int at) {
    return get(at) != null;
  }

  long number(int at) {
    return numberOf(get(at));
  }

  boolean flag(int at) {
    return Boolean.TRUE.equals(get(at));
  }

  String text(int at) {
    return textOf(get(at));
  }

  byte[] bytes(int at) {
    return get(at) instanceof byte[] bytes ? bytes : new byte[0];
  }

  Row row(int at) {
    return rowOf(get(at));
  }

  List<Row> rows() {
    return IntStream.range(0, size()).mapToObj(this::row).toList();
  }

  Keyed map(int at) {
    return get(at) instanceof Keyed map ? map : new Keyed(Map.of());
  }

  /** The map that may follow the elements of a row. */
  Keyed more() {
    return map(size() - 1);
  }

  int code() {
    return (int) number(1);
  }

  long clusterTime() {
    return number(2);
  }

  boolean isReplay() {
    return flag(3);
  }

  private Object get(int at) {
    return at >= 0 && at < values.length ? values[at] : null;
  }

  private static long numberOf(Object value) {
    return value instanceof Long number ? number : 0;
  }

  private static String textOf(Object value) {
    if (value instanceof byte[] bytes) {
      return new String(bytes, UTF_8);
    }
    return value instanceof String text ? text : "";
  }

  private static Row rowOf(Object value) {
    return value instanceof Row row ? row : EMPTY;
  }
}
