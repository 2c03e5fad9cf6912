package holdfast.conformance;

import holdfast.Activity;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.logging.Level;
import java.util.logging.Logger;

/** The functions that the adapter gives the client to call. */
final class Hooks {
  private static final Logger LOG = Logger.getLogger("holdfast");
  static volatile boolean isTokenHung;

  private Hooks() {}

  static void hang() {
    new Semaphore(0).acquireUninterruptibly();
  }

  static void hangUnlessAcquired(Activity activity) {
    if (activity.kind() != Activity.Kind.ACQUIRED) {
      hang();
    }
  }

  static String token(Path file) {
    if (isTokenHung) {
      hang();
    }
    try {
      return Files.readString(file);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  /** Never returns. */
  static void followWarnings(Consumer<String> listener) {
    LOG.setLevel(Level.WARNING);
    LOG.setFilter(
        line -> {
          listener.accept(line.getMessage() + " " + line.getThrown());
          return false;
        });
    hang();
  }
}
