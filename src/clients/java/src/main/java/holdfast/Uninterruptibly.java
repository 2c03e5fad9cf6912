package holdfast;

/** Waits that an interrupt does not end. The caller does not hold the mutex. */
final class Uninterruptibly {
  interface Step<T> {
    T run() throws InterruptedException;
  }

  private Uninterruptibly() {}

  /** Repeats a wait after each interrupt, and sets the flag again at the end. */
  static <T> T await(Step<T> wait) {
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
