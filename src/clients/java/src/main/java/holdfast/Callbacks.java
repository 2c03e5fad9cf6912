package holdfast;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Consumer;

/**
 * Runs the user's code, so that it cannot hold up a renewal. It needs no mutex.
 *
 * <p>The stages of futures share a pool that grows while they block. The news of a loss never waits
 * for them, and an interrupt does not wait for listeners. The hook and the logger have one thread,
 * which keeps their order.
 */
final class Callbacks {
  private static final int REPORTS_MAX = 65_536;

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
    reports.setRejectedExecutionHandler(new ThreadPoolExecutor.DiscardPolicy());
  }

  private static ThreadPoolExecutor pool(Threads threads, String role, int queueMax) {
    var queue = new LinkedBlockingQueue<Runnable>(queueMax);
    var pool = new ThreadPoolExecutor(1, 1, 10, SECONDS, queue, work -> threads.make(role, work));
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  /** Returns false, without running it, after the close. */
  boolean submit(Runnable listener) {
    try {
      listeners.execute(guarded(listener, "a listener failed"));
      return true;
    } catch (RejectedExecutionException closed) {
      return false;
    }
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
    if (first != null && first == oldest) {
      listeners.setMaximumPoolSize(Integer.MAX_VALUE);
      listeners.setCorePoolSize(2 * Math.max(1, listeners.getPoolSize()));
    } else if (listeners.getPoolSize() == 0) {
      listeners.setCorePoolSize(1);
    }
    oldest = first;
  }

  void report(Activity.Kind kind, String name, long since, HoldfastException error) {
    if (hook != null) {
      var activity = new Activity(kind, name, Duration.ofNanos(Clock.now() - since), error);
      reports.execute(guarded(() -> hook.accept(activity), "onActivity failed"));
    }
  }

  void warn(String message, Throwable error) {
    reports.execute(() -> logger.log(Level.WARNING, message, error));
  }

  void debug(String message) {
    reports.execute(() -> logger.log(Level.DEBUG, message));
  }

  /** What was submitted still runs, and up to 256 listeners cannot block each other. */
  void close() {
    listeners.setMaximumPoolSize(Integer.MAX_VALUE);
    listeners.setCorePoolSize(listeners.getPoolSize() + Math.min(listeners.getQueue().size(), 256));
    listeners.shutdown();
    losses.close();
    interrupts.close();
    reports.shutdown();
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
