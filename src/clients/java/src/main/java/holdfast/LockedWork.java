package holdfast;

import java.util.concurrent.locks.ReentrantLock;

/** Runs work under a lease in the caller's thread, and releases the lease afterwards. */
final class LockedWork {
  /** When the client interrupts the work. A leader's work ends only when it is told to. */
  enum Interrupts {
    NEVER,
    ON_LOSS,
    ON_LOSS_OR_CLOSE
  }

  private final Thread thread = Thread.currentThread();

  /** It keeps an interrupt from arriving after the work has ended. */
  private final ReentrantLock guard = new ReentrantLock();

  private boolean isInside = true;
  private int sent;

  private final Interrupts interrupts;

  private LockedWork(Interrupts interrupts) {
    this.interrupts = interrupts;
  }

  static <L extends Lease, T, E extends Exception> T run(
      L lease, Interrupts interrupts, Work<L, T, E> work) throws E, InterruptedException {
    LockedWork running = new LockedWork(interrupts);
    Hold hold = lease.hold;
    hold.worker = running.thread;
    try (lease) {
      if (interrupts != Interrupts.NEVER && !hold.state.scheduler.get(() -> running.attach(hold))) {
        running.interrupt();
      }
      try {
        return work.run(lease);
      } catch (Exception failure) {
        if (running.leave(failure instanceof InterruptedException)) {
          endAfterInterrupt(hold);
          HoldfastException cause = hold.loss() != null ? hold.loss() : HoldfastException.closed();
          cause.addSuppressed(failure);
          throw cause;
        }
        throw failure;
      } finally {
        if (running.leave(false)) {
          endAfterInterrupt(hold);
        }
      }
    }
  }

  /**
   * Work that a close has interrupted may have left other threads running. So its listeners are
   * called and the lock delay follows. The work itself was protected, so its result stands.
   */
  private static void endAfterInterrupt(Hold hold) {
    hold.state.scheduler.run(
        () -> {
          if (hold.review(Clock.now())) {
            hold.letGo();
            hold.lose("SHUTTING_DOWN", "the client was closed");
          }
        });
  }

  boolean stopsAtClose() {
    return interrupts == Interrupts.ON_LOSS_OR_CLOSE;
  }

  /** The caller holds the mutex. Returns false if the interrupt is due already. */
  private boolean attach(Hold hold) {
    if (!hold.review(Clock.now())) {
      return false;
    }
    hold.interruptible = this;
    return !(stopsAtClose() && hold.state.isClosing());
  }

  /** Is called without the mutex. */
  void interrupt() {
    guard.lock();
    try {
      if (isInside) {
        sent++;
        thread.interrupt();
      }
    } finally {
      guard.unlock();
    }
  }

  /** Returns whether the client has interrupted the work, and may take that interrupt back. */
  private boolean leave(boolean hasThrownOne) {
    guard.lock();
    try {
      // If an exception has used up the client's only interrupt, a flag is somebody else's.
      if (isInside && sent > (hasThrownOne ? 1 : 0)) {
        Thread.interrupted();
      }
      isInside = false;
      return sent > 0;
    } finally {
      guard.unlock();
    }
  }
}
