package holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** How a caller's thread waits for a result. It does not hold the mutex. */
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

  /** Throws the failure of {@code result} with the caller's stack. */
  static <T> T get(CompletableFuture<T> result) throws InterruptedException {
    try {
      return result.get();
    } catch (ExecutionException e) {
      throw ((HoldfastException) e.getCause()).copy();
    }
  }

  static <T> T join(CompletableFuture<T> result) {
    return uninterruptibly(() -> get(result));
  }

  /** Completes an internal future, which has no stages, once the mutex is free. */
  static <T> void settle(Core core, CompletableFuture<T> result, T value, HoldfastException error) {
    core.afterUnlock(
        error == null ? () -> result.complete(value) : () -> result.completeExceptionally(error));
  }
}
