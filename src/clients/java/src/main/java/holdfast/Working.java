package holdfast;

import java.util.concurrent.locks.ReentrantLock;

/** Runs work under a lease in the caller's thread, and releases the lease afterwards. */
final class Working {
  private final Thread thread = Thread.currentThread();

  /** It keeps an interrupt from arriving after the work has ended. */
  private final ReentrantLock guard = new ReentrantLock();

  private boolean isInside = true;
  private boolean wasInterrupted;

  private Working() {}

  static <L extends Lease, T, E extends Exception> T run(
      L lease, boolean interruptsOnLoss, Work<L, T, E> work) throws E, InterruptedException {
    Working working = new Working();
    lease.hold.worker = working.thread;
    try (lease) {
      if (interruptsOnLoss) {
        lease.onLost(loss -> working.interrupt());
      }
      try {
        return work.run(lease);
      } catch (Exception failure) {
        // That exception has used up one interrupt, so a flag that is set now is another one.
        if (working.leave(!(failure instanceof InterruptedException))) {
          LeaseLostException loss = lease.hold.loss();
          loss.addSuppressed(failure);
          throw loss;
        }
        throw failure;
      } finally {
        working.leave(true);
      }
    }
  }

  private void interrupt() {
    guard.lock();
    try {
      if (isInside) {
        wasInterrupted = true;
        thread.interrupt();
      }
    } finally {
      guard.unlock();
    }
  }

  /** Returns whether a loss has interrupted the work, and may take that interrupt back. */
  private boolean leave(boolean clears) {
    guard.lock();
    try {
      if (clears && isInside && wasInterrupted) {
        Thread.interrupted();
      }
      isInside = false;
      return wasInterrupted;
    } finally {
      guard.unlock();
    }
  }
}
