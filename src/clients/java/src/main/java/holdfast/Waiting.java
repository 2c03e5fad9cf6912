package holdfast;

/** Waits that an interrupt does not end. The caller does not hold the mutex. */
final class Waiting {
  interface Step<T> {
    T run() throws InterruptedException;
  }

  private Waiting() {}

  /** Repeats a wait after each interrupt, and sets the flag again at the end. */
  static <T> T uninterruptibly(Step<T> wait) {
    boolean isInterrupted = false;
    try {
      while (true) {
        try {
          return wait.run();
        } catch (InterruptedException e) {
          isInterrupted = true;
        }
      }
    } finally {
      if (isInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
