package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.List;

/** Writes requests as MessagePack, and puts several into each frame. */
final class Packer {
  private static final int FRAME_ITEMS_MAX = 4_096;

  /** A node answers only whole frames, so on a slow link a large one would look like silence. */
  private static final int FRAME_BYTES = 1 << 14;

  private static final int KEPT_BYTES_MAX = 1 << 19;
  private static final int FIRST_BYTES = 1 << 13;

  private ByteBuffer out = ByteBuffer.allocate(FIRST_BYTES);
  private int frameAt;
  private int items;

  boolean isEmpty() {
    return out.position() == 0;
  }

  /** Trailing nulls are left out, because a node refuses more fields than it knows. */
  void request(long correlation, long deadlineMs, Object[] operation) {
    if (items == 0) {
      reserve(11);
      frameAt = out.position();
      out.putInt(0).put((byte) 0xdd).putInt(0).put((byte) 1).put((byte) 0);
    }
    int length = operation.length;
    while (operation[length - 1] == null) {
      length--;
    }
    array(3);
    number(correlation);
    number(deadlineMs);
    array(length);
    for (int at = 0; at < length; at++) {
      value(operation[at]);
    }
    items++;
    if (items == FRAME_ITEMS_MAX || out.position() - frameAt > FRAME_BYTES) {
      seal();
    }
  }

  /** Empties the packer. */
  void writeTo(OutputStream stream) throws IOException {
    seal();
    stream.write(out.array(), 0, out.position());
    out = out.capacity() > KEPT_BYTES_MAX ? ByteBuffer.allocate(FIRST_BYTES) : out.clear();
  }

  private void seal() {
    if (items > 0) {
      out.putInt(frameAt, out.position() - frameAt - 4).putInt(frameAt + 5, items + 2);
      items = 0;
    }
  }

  private void value(Object value) {
    if (value == null) {
      reserve(1).put((byte) 0xc0);
    } else if (value instanceof Number number) {
      number(number.longValue());
    } else if (value instanceof byte[] bytes) {
      bytes(0xc4, bytes);
    } else if (value instanceof String text) {
      text(text.getBytes(UTF_8));
    } else if (value instanceof Boolean flag) {
      reserve(1).put((byte) (flag ? 0xc3 : 0xc2));
    } else {
      List<?> list = (List<?>) value;
      array(list.size());
      list.forEach(this::value);
    }
  }

  private void number(long value) {
    reserve(9);
    if (value < 0x80) {
      out.put((byte) value);
    } else if (value < 0x100) {
      out.put((byte) 0xcc).put((byte) value);
    } else if (value < 0x1_0000) {
      out.put((byte) 0xcd).putShort((short) value);
    } else if (value < 0x1_0000_0000L) {
      out.put((byte) 0xce).putInt((int) value);
    } else {
      out.put((byte) 0xcf).putLong(value);
    }
  }

  private void array(int length) {
    if (length < 16) {
      reserve(1).put((byte) (0x90 | length));
    } else {
      reserve(3).put((byte) 0xdc).putShort((short) length);
    }
  }

  private void text(byte[] bytes) {
    if (bytes.length < 32) {
      reserve(1 + bytes.length).put((byte) (0xa0 | bytes.length)).put(bytes);
    } else {
      bytes(0xd9, bytes);
    }
  }

  /** No field has 65,536 bytes. */
  private void bytes(int lead, byte[] bytes) {
    reserve(3 + bytes.length);
    if (bytes.length < 0x100) {
      out.put((byte) lead).put((byte) bytes.length);
    } else {
      out.put((byte) (lead + 1)).putShort((short) bytes.length);
    }
    out.put(bytes);
  }

  private ByteBuffer reserve(int count) {
    if (out.remaining() < count) {
      out = ByteBuffer.allocate(2 * (out.capacity() + count)).put(out.flip());
    }
    return out;
  }
}
