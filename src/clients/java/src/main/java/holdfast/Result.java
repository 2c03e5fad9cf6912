package holdfast;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The result that a caller's thread waits for, without the mutex.
 *
 * <p>It is no {@code CompletableFuture}, whose {@code get} lets a thread of the common pool run
 * other tasks meanwhile. Such a task would count as the owner of that thread's locks.
 */
final class Result<T> {
  private final Scheduler scheduler;
  private final CountDownLatch done = new CountDownLatch(1);
  private T value;
  private HoldfastException error;

  Result(Scheduler scheduler) {
    this.scheduler = scheduler;
  }

  /** The caller of this holds the mutex. */
  void settle(T given, HoldfastException failure) {
    value = given;
    error = failure;
    scheduler.afterUnlock(done::countDown);
  }

  /** Throws a failure with the caller's stack. */
  T get() throws InterruptedException {
    for (boolean isDone = false; !isDone; ) {
      isDone = isDoneWithin(Long.MAX_VALUE);
    }
    if (error != null) {
      throw error.copy();
    }
    return value;
  }

  /** May return false early. A full heap must not end the wait, because its request goes on. */
  boolean isDoneWithin(long nanos) throws InterruptedException {
    try {
      return done.await(nanos, TimeUnit.NANOSECONDS);
    } catch (OutOfMemoryError full) {
      LockSupport.parkNanos(100 * Clock.MS);
      return false;
    }
  }

  T join() {
    return Uninterruptibly.await(this::get);
  }
}
