package holdfast;

import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeoutException;

/**
 * Recognizes the failure of work that has stopped waiting for other work, which goes on. It needs
 * no mutex.
 */
final class BrokenWait {
  /** A chain of causes may have a cycle. */
  private static final int CAUSES_MAX = 32;

  /** These throw an {@code InterruptedException} while they wait for the cluster. */
  private static final Set<String> OWN =
      Set.of("holdfast.FencedLock", "holdfast.Namespace", "holdfast.Result", "holdfast.Signal");

  private BrokenWait() {}

  /** {@code failure} may be null. */
  static boolean isIn(Throwable failure) {
    Throwable cause = failure;
    for (int depth = 0; cause != null && depth < CAUSES_MAX; depth++) {
      if (is(cause)) {
        return true;
      }
      cause = cause.getCause();
    }
    return false;
  }

  /** Any interrupted wait may have been one for other work, unless its stack shows otherwise. */
  private static boolean is(Throwable failure) {
    boolean isInterrupt = failure instanceof InterruptedException;
    if (!isInterrupt
        && failure.getClass() != TimeoutException.class
        && failure.getClass() != CancellationException.class) {
      return false;
    }
    StackTraceElement[] stack = failure.getStackTrace();
    if (stack.length == 0) {
      return true;
    }
    String thrower = stack[0].getClassName();
    if (isInterrupt) {
      boolean isSleep =
          thrower.startsWith("java.lang.") && stack[0].getMethodName().startsWith("sleep");
      return !isSleep && !OWN.contains(thrower);
    }
    return thrower.contains("Future") || thrower.startsWith("java.util.concurrent.");
  }
}
