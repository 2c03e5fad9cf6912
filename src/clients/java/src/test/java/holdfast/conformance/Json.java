package holdfast.conformance;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** As much JSON as the suite uses. With Gson, each JVM takes 1.8 times the CPU time to start. */
final class Json {
  private final String text;
  private int at;

  private Json(String text) {
    this.text = text;
  }

  static Map<?, ?> parse(String line) {
    return (Map<?, ?>) new Json(line).value();
  }

  static String write(Object value) {
    if (value instanceof Map<?, ?> map) {
      return map.entrySet().stream()
          .map(entry -> write(entry.getKey()) + ":" + write(entry.getValue()))
          .collect(Collectors.joining(",", "{", "}"));
    } else if (value instanceof Collection<?> list) {
      return list.stream().map(Json::write).collect(Collectors.joining(",", "[", "]"));
    } else if (value instanceof String string) {
      return string
          .chars()
          .mapToObj(c -> c < 35 || c > 126 || c == '\\' ? escaped(c) : Character.toString(c))
          .collect(Collectors.joining("", "\"", "\""));
    }
    return String.valueOf(value);
  }

  private static String escaped(int unit) {
    return "\\u" + Integer.toHexString(0x1_0000 | unit).substring(1);
  }

  private Object value() {
    if (takes('{')) {
      Map<Object, Object> map = new HashMap<>();
      while (!takes('}')) {
        Object key = value();
        takes(':');
        map.put(key, value());
        takes(',');
      }
      return map;
    } else if (takes('[')) {
      List<Object> list = new ArrayList<>();
      while (!takes(']')) {
        list.add(value());
        takes(',');
      }
      return list;
    }
    return takes('"') ? string() : word();
  }

  private String string() {
    StringBuilder string = new StringBuilder();
    while (!takes('"')) {
      if (!takes('\\')) {
        string.append(text.charAt(at++));
      } else if (takes('u')) {
        string.append((char) Integer.parseInt(text, at, at + 4, 16));
        at += 4;
      } else {
        string.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(text.charAt(at++))));
      }
    }
    return string.toString();
  }

  private Object word() {
    int from = at;
    while (",]}".indexOf(text.charAt(at)) < 0) {
      at++;
    }
    return switch (text.substring(from, at)) {
      case "null" -> null;
      case "true" -> true;
      case "false" -> false;
      default -> (long) Double.parseDouble(text.substring(from, at));
    };
  }

  private boolean takes(char wanted) {
    boolean isNext = text.charAt(at) == wanted;
    at += isNext ? 1 : 0;
    return isNext;
  }
}
