package holdfast.conformance;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;

/** The suite patches its copy of the client, whose clock then adds the time that was skipped. */
public final class Skipped {
  private static final String FILE = System.getenv("TEST_SKIPPED_MS_FILE");

  private Skipped() {}

  public static long nanos() {
    if (FILE == null) {
      return 0;
    }
    try (InputStream file = new FileInputStream(FILE)) {
      return Long.parseLong(new String(file.readNBytes(32), US_ASCII)) * 1_000_000;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
