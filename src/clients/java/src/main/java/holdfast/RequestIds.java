package holdfast;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.Arrays;
import java.util.function.Supplier;

/**
 * Makes free-form request ids. It needs no mutex.
 *
 * <p>Invariant: no id depends only on what the process had before the call. For example, a platform
 * restores two copies from one snapshot. Their generators are in the same state, so both would open
 * one session and get the same lease. The kernel's bytes and the clocks differ between them.
 */
final class RequestIds {
  private static final int BYTES = 16;
  private static final SecureRandom SEEDED = new SecureRandom();

  /** A test replaces this with a source that all copies share. */
  static volatile Supplier<byte[]> random = RequestIds::draw;

  private RequestIds() {}

  static byte[] next() {
    ByteBuffer id = ByteBuffer.wrap(Arrays.copyOf(random.get(), BYTES));
    Instant now = Instant.now();
    id.putLong(0, id.getLong(0) ^ System.nanoTime());
    id.putLong(8, id.getLong(8) ^ (now.getEpochSecond() * Clock.SECOND + now.getNano()));
    return id.array();
  }

  private static byte[] draw() {
    byte[] bytes = new byte[BYTES];
    SEEDED.nextBytes(bytes);
    // Unlike a channel, this stream ignores interrupts.
    try (InputStream kernel = new FileInputStream("/dev/urandom")) {
      byte[] fresh = new byte[BYTES];
      for (int at = kernel.read(fresh) - 1; at >= 0; at--) {
        bytes[at] ^= fresh[at];
      }
    } catch (IOException | SecurityException unavailable) {
      // Windows has no such file, so only the clocks tell copies apart there.
    }
    return bytes;
  }
}
