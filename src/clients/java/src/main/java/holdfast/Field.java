package holdfast;

import java.util.List;

/**
 * One element of a reply or of a row. {@link Schema} declares those that the client reads.
 *
 * @param nested the fields of a ROW, or of each of the ROWS
 */
record Field(int position, String name, ValueType type, boolean isRequired, List<Field> nested) {
  enum ValueType {
    NUMBER,
    FLAG,
    TEXT,
    ID,
    MAP,
    ROW,
    ROWS
  }

  static Field required(int position, String name, ValueType type) {
    return required(position, name, type, List.of());
  }

  static Field required(int position, String name, ValueType type, List<Field> nested) {
    return new Field(position, name, type, true, nested);
  }

  static Field optional(int position, String name, ValueType type) {
    return optional(position, name, type, List.of());
  }

  static Field optional(int position, String name, ValueType type, List<Field> nested) {
    return new Field(position, name, type, false, nested);
  }
}
