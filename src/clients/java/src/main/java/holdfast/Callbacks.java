package holdfast;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Consumer;

/**
 * Runs the user's code, so that it cannot hold up a renewal. It needs no mutex.
 *
 * <p>The stages of futures share a pool that grows while they block. The news of a loss never waits
 * for them, and an interrupt does not wait for listeners. The hook and the logger have one thread,
 * which keeps their order.
 *
 * <p>Invariant: a report or a line of the log never throws, because its caller may be in the middle
 * of a change. A task for which no thread can be started waits for a later tick.
 */
final class Callbacks {
  private static final int REPORTS_MAX = 65_536;

  /** A class that is first initialized while the heap is full fails for good. */
  private static final Level WARNING = Level.WARNING;

  private final System.Logger logger = System.getLogger("holdfast");
  private final Consumer<Activity> hook;
  private final ThreadPoolExecutor listeners;
  private final ThreadPoolExecutor reports;
  private final Announcer losses;
  private final Announcer interrupts;
  private Runnable oldest;

  /** {@code hook} may be null. */
  Callbacks(Threads threads, Consumer<Activity> hook) {
    this.hook = hook;
    listeners = pool(threads, "listener", Integer.MAX_VALUE);
    losses = new Announcer(threads, "listener");
    interrupts = new Announcer(threads, "interrupt");
    reports = pool(threads, "reports", REPORTS_MAX);
  }

  private static ThreadPoolExecutor pool(Threads threads, String role, int queueMax) {
    var queue = new LinkedBlockingQueue<Runnable>(queueMax);
    var pool = new ThreadPoolExecutor(1, 1, 10, SECONDS, queue, work -> threads.make(role, work));
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  void start() {
    losses.keepThread();
    interrupts.keepThread();
  }

  /** Returns false if the pool is closed or its queue is full. */
  private static boolean execute(ThreadPoolExecutor pool, Runnable task) {
    // `pool.execute` would not tell whether it has queued a task for which it found no thread.
    if (pool.isShutdown() || !pool.getQueue().offer(task)) {
      return false;
    }
    try {
      pool.prestartCoreThread();
    } catch (OutOfMemoryError noThread) {
      // The next tick tries again.
    }
    return !(pool.isShutdown() && pool.remove(task));
  }

  /** Returns false, without running the listener, once the client is closed. */
  boolean submit(Runnable listener) {
    return execute(listeners, guarded(listener, "a listener failed"));
  }

  void announceLoss(Runnable listener) {
    losses.submit(guarded(() -> InterruptWitness.unseen(listener), "a listener failed"));
  }

  /** An interrupt can block, because it closes the channel that its thread waits for. */
  void interrupt(Runnable task) {
    interrupts.submit(guarded(task, "an interrupt failed"));
  }

  /** Doubles the pool if a listener has waited since the last tick, and shrinks an idle one. */
  void tick() {
    interrupts.callThread();
    losses.callThread();
    Runnable first = listeners.getQueue().peek();
    try {
      if (first != null && first == oldest) {
        listeners.setMaximumPoolSize(Integer.MAX_VALUE);
        listeners.setCorePoolSize(2 * Math.max(1, listeners.getPoolSize()));
        listeners.prestartCoreThread();
      } else if (listeners.getPoolSize() == 0) {
        listeners.setCorePoolSize(1);
      }
      if (!reports.getQueue().isEmpty()) {
        reports.prestartCoreThread();
      }
    } catch (OutOfMemoryError noThread) {
      // The next tick tries again.
    }
    oldest = first;
  }

  void report(Activity.Kind kind, String name, long since, HoldfastException error) {
    if (hook == null) {
      return;
    }
    try {
      var activity = new Activity(kind, name, Duration.ofNanos(Clock.now() - since), error);
      execute(reports, guarded(() -> hook.accept(activity), "onActivity failed"));
    } catch (VirtualMachineError noHeap) {
      // The report is dropped, as when the queue is full.
    }
  }

  void warn(String message, Throwable error) {
    log(WARNING, message, error);
  }

  void debug(String message) {
    log(Level.DEBUG, message, null);
  }

  private void log(Level level, String message, Throwable error) {
    try {
      execute(reports, () -> logger.log(level, message, error));
    } catch (VirtualMachineError noHeap) {
      // The line is dropped, as when the queue is full.
    }
  }

  /** What was submitted still runs, and up to 256 listeners cannot block each other. */
  void close() {
    listeners.setMaximumPoolSize(Integer.MAX_VALUE);
    int waiting = Math.min(listeners.getQueue().size(), 256);
    try {
      listeners.setCorePoolSize(listeners.getPoolSize() + waiting);
    } finally {
      listeners.shutdown();
      losses.close();
      interrupts.close();
      reports.shutdown();
    }
  }

  private Runnable guarded(Runnable work, String complaint) {
    return () -> {
      try {
        work.run();
      } catch (RuntimeException | Error error) {
        warn(complaint, error);
      }
    };
  }
}
