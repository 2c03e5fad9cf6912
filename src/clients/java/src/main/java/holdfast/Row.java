package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.Schema.Reply;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/**
 * An array that a node has sent, such as a reply. An optional field that is absent reads as 0,
 * false or empty. {@link ReplyCheck} has made sure of the required ones.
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

  boolean has(Field field) {
    return get(field) != null;
  }

  long number(Field field) {
    return numberOf(get(field));
  }

  boolean flag(Field field) {
    return Boolean.TRUE.equals(get(field));
  }

  String text(Field field) {
    return textOf(get(field));
  }

  byte[] bytes(Field field) {
    return get(field) instanceof byte[] bytes ? bytes : new byte[0];
  }

  Row row(Field field) {
    return rowOf(get(field));
  }

  Keyed map(Field field) {
    return mapOf(get(field));
  }

  /** The map that may follow the elements of a row. */
  Keyed more() {
    return mapOf(values.length == 0 ? null : values[values.length - 1]);
  }

  List<Row> rows() {
    List<Row> rows = new ArrayList<>(values.length);
    for (Object value : values) {
      rows.add(rowOf(value));
    }
    return rows;
  }

  List<Keyed> maps() {
    return Arrays.stream(values).map(Row::mapOf).toList();
  }

  List<String> texts() {
    return Arrays.stream(values).map(Row::textOf).toList();
  }

  int code() {
    return (int) number(Reply.CODE);
  }

  long clusterTime() {
    return number(Reply.CLUSTER_TIME);
  }

  /** True if the lock machine has decided the request, and not only a node. */
  boolean isApplied() {
    return has(Reply.CLUSTER_TIME);
  }

  boolean isReplay() {
    return flag(Reply.REPLAY);
  }

  Object get(Field field) {
    return field.position() < values.length ? values[field.position()] : null;
  }

  private static Keyed mapOf(Object value) {
    return value instanceof Keyed map ? map : new Keyed(Map.of());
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
