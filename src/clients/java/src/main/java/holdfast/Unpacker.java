package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.DataInputStream;
import java.io.IOException;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Reads the frames of a node. Integers become Long, and arrays become Row. */
final class Unpacker {
  private static final int FRAME_BYTES_MAX = 1 << 20;
  private static final int DEPTH_MAX = 16;

  /** So many elements come before the replies of a frame. */
  private static final int FRAME_HEAD = 2;

  private final ByteBuffer in;

  private Unpacker(byte[] body) {
    in = ByteBuffer.wrap(body);
  }

  /** Blocks until a whole frame has arrived, and returns its replies. */
  static List<Row> readFrame(DataInputStream stream) throws IOException {
    int length = stream.readInt();
    if (length < 1 || length > FRAME_BYTES_MAX) {
      throw unreadable();
    }
    byte[] body = new byte[length];
    stream.readFully(body);
    try {
      List<Row> frame = ((Row) new Unpacker(body).value(0)).rows();
      return frame.subList(Math.min(FRAME_HEAD, frame.size()), frame.size());
    } catch (BufferUnderflowException | ClassCastException | NullPointerException e) {
      throw unreadable();
    }
  }

  private static IOException unreadable() {
    return new IOException("it does not speak the binary protocol; is this the HTTP port?");
  }

  private Object value(int depth) throws IOException {
    int lead = in.get() & 0xff;
    if (lead < 0x80) {
      return (long) lead;
    } else if (lead < 0x90) {
      return map(lead & 0xf, depth);
    } else if (lead < 0xa0) {
      return array(lead & 0xf, depth);
    } else if (lead < 0xc0) {
      return new String(bytes(lead & 0x1f), UTF_8);
    }
    return switch (lead) {
      case 0xc0 -> null;
      case 0xc2, 0xc3 -> lead == 0xc3;
      case 0xc4, 0xc5, 0xc6 -> bytes(unsigned(1 << (lead - 0xc4)));
      case 0xcc, 0xcd, 0xce, 0xcf -> unsigned(1 << (lead - 0xcc));
      case 0xd0, 0xd1, 0xd2, 0xd3 -> signed(1 << (lead - 0xd0));
      case 0xcb -> (long) in.getDouble();
      case 0xd9, 0xda, 0xdb -> new String(bytes(unsigned(1 << (lead - 0xd9))), UTF_8);
      case 0xdc, 0xdd -> array(unsigned(2 << (lead - 0xdc)), depth);
      case 0xde, 0xdf -> map(unsigned(2 << (lead - 0xde)), depth);
      default -> throw unreadable();
    };
  }

  private long unsigned(int width) {
    long value = 0;
    for (int at = 0; at < width; at++) {
      value = (value << 8) | (in.get() & 0xff);
    }
    return value;
  }

  private long signed(int width) {
    int unused = 64 - 8 * width;
    return (unsigned(width) << unused) >> unused;
  }

  /** Each element takes a byte, so a larger count cannot be true. */
  private int checked(long count, int depth) throws IOException {
    if (count > in.remaining() || depth > DEPTH_MAX) {
      throw unreadable();
    }
    return (int) count;
  }

  private byte[] bytes(long count) throws IOException {
    byte[] bytes = new byte[checked(count, 0)];
    in.get(bytes);
    return bytes;
  }

  private Row array(long count, int depth) throws IOException {
    Object[] values = new Object[checked(count, depth)];
    for (int at = 0; at < values.length; at++) {
      values[at] = value(depth + 1);
    }
    return new Row(values);
  }

  private Row.Keyed map(long count, int depth) throws IOException {
    Map<Object, Object> values = new HashMap<>();
    for (int left = checked(count, depth); left > 0; left--) {
      values.put(value(depth + 1), value(depth + 1));
    }
    return new Row.Keyed(values);
  }
}
