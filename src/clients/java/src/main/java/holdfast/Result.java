package holdfast;

import java.util.concurrent.locks.LockSupport;

/**
 * The result that one caller's thread waits for, without the mutex.
 *
 * <p>It is no {@code CompletableFuture}, whose {@code get} lets a thread of the common pool run
 * other tasks meanwhile. Such a task would count as the owner of that thread's locks.
 */
final class Result<T> {
  private final Scheduler scheduler;
  private volatile boolean isDone;
  private volatile Thread waiter;
  private T value;
  private HoldfastException error;

  Result(Scheduler scheduler) {
    this.scheduler = scheduler;
  }

  /** The caller of this holds the mutex. */
  void settle(T given, HoldfastException failure) {
    value = given;
    error = failure;
    scheduler.afterUnlock(this::wake);
  }

  /** Throws a failure with the caller's stack. */
  T get() throws InterruptedException {
    for (boolean hasEnded = false; !hasEnded; ) {
      hasEnded = isDoneWithin(Long.MAX_VALUE);
    }
    if (error != null) {
      throw error.copy();
    }
    return value;
  }

  /** May return false early. It allocates nothing: an OutOfMemoryError would orphan the request. */
  boolean isDoneWithin(long nanos) throws InterruptedException {
    waiter = Thread.currentThread();
    if (!isDone) {
      LockSupport.parkNanos(this, nanos);
    }
    if (Thread.interrupted()) {
      throw interruption();
    }
    return isDone;
  }

  private static InterruptedException interruption() {
    while (true) {
      try {
        return new InterruptedException();
      } catch (OutOfMemoryError full) {
        LockSupport.parkNanos(100 * Clock.MS);
      }
    }
  }

  private void wake() {
    isDone = true;
    LockSupport.unpark(waiter);
  }

  T join() {
    return Uninterruptibly.await(this::get);
  }
}
