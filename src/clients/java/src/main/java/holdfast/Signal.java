package holdfast;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/**
 * Lets threads wait for a change of the client's state. Unlike a {@code Condition}, it never puts a
 * virtual thread into the queue of the mutex.
 */
final class Signal {
  private final Scheduler scheduler;
  private final Set<Waiter> waiters = new HashSet<>();

  private static final class Waiter {
    final Thread thread = Thread.currentThread();
    volatile boolean isWoken;

    void wake() {
      isWoken = true;
      LockSupport.unpark(thread);
    }
  }

  Signal(Scheduler scheduler) {
    this.scheduler = scheduler;
  }

  void wakeAll() {
    scheduler.assertLocked();
    if (!waiters.isEmpty()) {
      List<Waiter> woken = List.copyOf(waiters);
      waiters.clear();
      scheduler.afterUnlock(() -> woken.forEach(Waiter::wake));
    }
  }

  /** Is called without the mutex. Waits until {@code isDone}, or returns false at that time. */
  boolean await(BooleanSupplier isDone, long until) throws InterruptedException {
    while (!Thread.interrupted()) {
      Waiter waiter = new Waiter();
      if (scheduler.get(() -> isDone.getAsBoolean() || !waiters.add(waiter))) {
        return true;
      }
      while (!waiter.isWoken && Clock.now() < until && !waiter.thread.isInterrupted()) {
        LockSupport.parkNanos(until - Clock.now());
      }
      if (!waiter.isWoken) {
        scheduler.run(() -> waiters.remove(waiter));
      }
      if (Clock.now() >= until && !waiter.thread.isInterrupted()) {
        return scheduler.get(isDone::getAsBoolean);
      }
    }
    throw new InterruptedException();
  }
}
