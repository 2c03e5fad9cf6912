package holdfast;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Runs tasks of which none may wait for another, such as the listeners of a loss. It needs no
 * mutex.
 *
 * <p>Invariant: while a task waits, a thread that runs no task is on its way to it. For example,
 * with three tasks, the first thread takes one and calls a second thread before it runs that task.
 * The pool therefore grows only while tasks block, and the caller starts at most one thread.
 */
final class Announcer {
  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean isCalled = new AtomicBoolean();
  private final ThreadPoolExecutor pool;

  Announcer(Threads threads, String role) {
    pool =
        new ThreadPoolExecutor(
            0,
            Integer.MAX_VALUE,
            10,
            SECONDS,
            new SynchronousQueue<>(),
            work -> threads.make(role, work),
            (work, closed) -> threads.start(role, work));
  }

  void submit(Runnable task) {
    tasks.add(task);
    callThread();
  }

  /** Keeps one thread from now on, so that a task also runs while no thread can be started. */
  void keepThread() {
    pool.setCorePoolSize(1);
    pool.prestartCoreThread();
  }

  /** Does nothing unless a task waits and no thread is on its way. */
  void callThread() {
    if (!tasks.isEmpty() && isCalled.compareAndSet(false, true)) {
      try {
        pool.execute(this::runNext);
      } catch (OutOfMemoryError noThread) {
        isCalled.set(false); // The next tick tries again.
      }
    }
  }

  /** What was submitted still runs. */
  void close() {
    pool.shutdown();
  }

  private void runNext() {
    isCalled.set(false);
    for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
      callThread();
      task.run();
      Thread.interrupted(); // One task's flag must not reach the next.
    }
  }
}
