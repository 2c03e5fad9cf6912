package holdfast;

import holdfast.Field.ValueType;
import holdfast.Schema.GetReply;
import holdfast.Schema.GetRequest;
import holdfast.Schema.HolderRow;
import holdfast.Schema.Reply;
import holdfast.Schema.ShardMapReply;
import holdfast.Schema.ShardMapRequest;
import holdfast.Schema.WatchRequest;
import holdfast.Schema.WrongShardReply;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Compares a reply with the schema before anything acts on it. It needs no mutex.
 *
 * <p>For example, a missing cluster time that read as 0 would put a safe deadline far beyond the
 * expiry.
 */
final class ReplyCheck {
  private static final Map<String, ValueType> SHARD_RECORD =
      Map.of(
          "number",
          ValueType.NUMBER,
          "state",
          ValueType.TEXT,
          "cluster_id",
          ValueType.TEXT,
          "base",
          ValueType.NUMBER,
          "addresses",
          ValueType.ROW);

  private ReplyCheck() {}

  /** Says which field is missing or has the wrong type. Returns null for a sound reply. */
  static String faultOf(int command, Row reply) {
    String field = firstWrong(Reply.ALL, reply);
    if (field == null && reply.code() == Schema.WRONG_SHARD) {
      field = firstWrong(WrongShardReply.ALL, reply);
    } else if (field == null
        && reply.code() == (command == WatchRequest.COMMAND ? Schema.WATCHING : Schema.OK)) {
      field = firstWrong(Schema.resultOfCommand(command), reply);
      field = field != null ? field : firstWrongInMaps(command, reply);
    }
    return field == null ? null : "the node's reply has no valid " + field;
  }

  private static String firstWrong(List<Field> fields, Row row) {
    for (Field field : fields) {
      Object value = row.get(field);
      if (value == null ? field.isRequired() : !fits(field.type(), value)) {
        return field.name();
      } else if (value instanceof Row inner) {
        String wrong =
            firstWrongOfAll(
                field.nested(), field.type() == ValueType.ROWS ? inner.rows() : List.of(inner));
        if (wrong != null) {
          return field.name() + "." + wrong;
        }
      }
    }
    return null;
  }

  private static String firstWrongOfAll(List<Field> fields, List<Row> rows) {
    return rows.stream()
        .map(row -> firstWrong(fields, row))
        .filter(Objects::nonNull)
        .findFirst()
        .orElse(null);
  }

  private static String firstWrongInMaps(int command, Row reply) {
    if (command == GetRequest.COMMAND) {
      return firstWrongOfAll(HolderRow.ALL, reply.row(GetReply.LOCK).more().row("holders").rows());
    } else if (command == ShardMapRequest.COMMAND) {
      for (Row.Keyed shard : reply.map(ShardMapReply.ANSWER).row("shards").maps()) {
        for (var entry : SHARD_RECORD.entrySet()) {
          if (!fits(entry.getValue(), shard.values().get(entry.getKey()))) {
            return "shards." + entry.getKey();
          }
        }
      }
    }
    return null;
  }

  private static boolean fits(ValueType type, Object value) {
    return switch (type) {
      case NUMBER -> value instanceof Long;
      case FLAG -> value instanceof Boolean;
      case TEXT -> value instanceof String || value instanceof byte[];
      case ID -> value instanceof byte[] bytes && bytes.length == 16;
      case MAP -> value instanceof Row.Keyed;
      case ROW, ROWS -> value instanceof Row;
    };
  }
}
