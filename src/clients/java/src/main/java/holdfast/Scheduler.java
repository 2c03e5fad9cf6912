package holdfast;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongConsumer;
import java.util.function.Supplier;

/**
 * Runs the steps of one client one at a time, under its only mutex. A step runs at once in the
 * calling thread, or later in the thread for renewals and other timers.
 *
 * <p>Invariant: code under the mutex never blocks and runs no code of the user. Unless a class says
 * otherwise, this mutex protects all its state, and its callers hold it.
 *
 * <p>Invariant: while the client runs, no virtual thread holds the mutex or waits in its queue. An
 * unlock wakes only the first thread in that queue. If that one were virtual and all carriers were
 * pinned or busy, the renewal thread behind it would never wake. So the renewal thread runs the
 * steps of virtual threads for them.
 */
final class Scheduler {
  /** Timers stand still in a suspend, so the thread never sleeps for longer. */
  private static final long TICK = 100 * Clock.MS;

  /** So many steps of virtual threads run before other threads and the timers get their turn. */
  private static final int HANDED_MAX = 64;

  private record Timer(long at, Runnable task) {}

  final Threads threads;
  final Callbacks callbacks;

  /** How long a request is retried, besides its wait. */
  final long timeout;

  private final ReentrantLock mutex = new ReentrantLock();
  private final PriorityQueue<Timer> timers =
      new PriorityQueue<>(Comparator.comparingLong(Timer::at));
  private List<Runnable> deferred = new ArrayList<>();
  private final Queue<HandedStep<?>> handed = new ConcurrentLinkedQueue<>();
  private Thread handedBy;
  private volatile Thread renewer;
  private long wakeAt;
  private volatile boolean isStopped;

  Scheduler(Threads threads, Callbacks callbacks, long timeout) {
    this.threads = threads;
    this.callbacks = callbacks;
    this.timeout = timeout;
  }

  /** Takes the mutex for {@code step}. */
  void run(Runnable step) {
    get(
        () -> {
          step.run();
          return null;
        });
  }

  /** Takes the mutex for {@code step}. */
  <T> T get(Supplier<T> step) {
    if (HandedStep.isCallerVirtual() && renewer != null && !isStopped) {
      var own = new HandedStep<>(step);
      handed.add(own);
      LockSupport.unpark(renewer);
      // The renewal thread may have ended meanwhile, and then nothing depends on the mutex.
      if (!isStopped || !handed.remove(own)) {
        return own.join();
      }
    }
    mutex.lock();
    try {
      return step.get();
    } finally {
      unlock();
    }
  }

  /** The thread that has asked for the running step. */
  Thread caller() {
    assertLocked();
    return handedBy != null ? handedBy : Thread.currentThread();
  }

  /** Is called where the state changes. It stays on in production. */
  void assertLocked() {
    if (!mutex.isHeldByCurrentThread()) {
      throw new IllegalStateException("the client's state changes only under its mutex");
    }
  }

  /** Wakes a thread once the mutex is free, so that it does not block again at once. */
  void afterUnlock(Runnable wake) {
    assertLocked();
    deferred.add(wake);
  }

  /** Runs code of the user in a listener's thread, or after the close in the calling thread. */
  void submit(Runnable task) {
    if (!callbacks.submit(task)) {
      afterUnlock(task);
    }
  }

  private void unlock() {
    List<Runnable> wakes = List.of();
    try {
      if (!deferred.isEmpty() && mutex.getHoldCount() == 1) {
        // If the heap is full, the next unlock runs them.
        List<Runnable> empty = new ArrayList<>();
        wakes = deferred;
        deferred = empty;
      }
    } finally {
      mutex.unlock();
    }
    for (int at = 0; at < wakes.size(); at++) {
      wakes.get(at).run();
    }
  }

  /** A timer cannot be cancelled, so its task must check whether it is still needed. */
  void after(long delay, Runnable task) {
    assertLocked();
    long at = Clock.now() + delay;
    timers.add(new Timer(at, task));
    tickBy(at);
  }

  /** Makes sure of a tick at that time or before it. Each tick forgets the earlier requests. */
  void tickBy(long at) {
    if (at < wakeAt) {
      wakeAt = at;
      LockSupport.unpark(renewer);
    }
  }

  void start(LongConsumer tick) {
    callbacks.start();
    run(() -> renewer = threads.start("renewal", () -> loop(tick)));
  }

  void stop() {
    isStopped = true;
    // Each task finds its shard closed, and so ends the call that waits for it.
    List<Timer> pending = List.copyOf(timers);
    timers.clear();
    pending.forEach(timer -> timer.task.run());
    LockSupport.unpark(renewer);
  }

  /** Only a close ends the loop. Even a catch block may fail, since a first call needs heap. */
  private void loop(LongConsumer tick) {
    Throwable failure = null;
    while (!isStopped || !handed.isEmpty()) {
      long sleep = TICK;
      try {
        sleep = get(() -> runDue(tick));
      } catch (Throwable error) {
        failure = error;
      }
      try {
        if (failure != null) {
          callbacks.warn("a step of the renewal thread failed", failure);
          failure = null;
        }
      } catch (Throwable error) {
        // The next round tries again.
      }
      Thread.interrupted(); // A stray interrupt would make it spin.
      if (handed.isEmpty() && !isStopped) {
        LockSupport.parkNanos(sleep);
      }
    }
  }

  private void runHanded() {
    for (int count = 0; count < HANDED_MAX; count++) {
      HandedStep<?> step = handed.poll();
      if (step == null) {
        return;
      }
      handedBy = step.caller;
      afterUnlock(step.run());
      handedBy = null;
    }
  }

  private long runDue(LongConsumer tick) {
    runHanded();
    long now = Clock.now();
    if (now >= wakeAt && !isStopped) {
      wakeAt = now + TICK;
      tick.accept(now);
      callbacks.tick();
      while (!timers.isEmpty() && timers.peek().at <= now) {
        timers.poll().task.run();
      }
      if (!timers.isEmpty()) {
        wakeAt = Math.min(wakeAt, timers.peek().at);
      }
    }
    return Math.min(TICK, wakeAt - Clock.now());
  }
}
