package holdfast;

import java.util.concurrent.locks.LockSupport;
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

  private final Hold hold;
  private final Interrupts interrupts;
  private final InterruptWitness witness;
  private boolean isInside = true;
  private boolean hasSent;

  /** True if the flag was set before the client's first interrupt, and so is the program's. */
  private boolean wasFlagSet;

  private LockedWork(Hold hold, Interrupts interrupts, InterruptWitness witness) {
    this.hold = hold;
    this.interrupts = interrupts;
    this.witness = witness;
  }

  static <L extends Lease, T, E extends Exception> T run(
      L lease, Interrupts interrupts, Work<L, T, E> work) throws E, InterruptedException {
    T result = null;
    boolean hasReturned = false;
    try (lease) {
      result = runHeld(lease, interrupts, work);
      hasReturned = true;
    } catch (Exception failure) {
      LeaseLostException.recordWork(failure, hasReturned, result);
      throw failure;
    }
    return result;
  }

  private static <L extends Lease, T, E extends Exception> T runHeld(
      L lease, Interrupts interrupts, Work<L, T, E> work) throws E, InterruptedException {
    if (interrupts == Interrupts.NEVER) {
      return work.run(lease);
    }
    InterruptWitness witness = InterruptWitness.enter();
    try {
      return new LockedWork(lease.hold, interrupts, witness).runInterruptibly(lease, work);
    } finally {
      witness.leave();
    }
  }

  private <L extends Lease, T, E extends Exception> T runInterruptibly(L lease, Work<L, T, E> work)
      throws E, InterruptedException {
    if (!hold.state.scheduler.get(this::attach)) {
      interrupt();
    }
    try {
      return work.run(lease);
    } catch (Exception failure) {
      if (leave()) {
        HoldfastException cause = hold.loss() != null ? hold.loss() : HoldfastException.closed();
        cause.addSuppressed(failure);
        throw cause;
      }
      throw failure;
    } finally {
      leave();
    }
  }

  boolean stopsAtClose() {
    return interrupts == Interrupts.ON_LOSS_OR_CLOSE;
  }

  /** The caller holds the mutex. Returns false if the interrupt is due already. */
  private boolean attach() {
    if (!hold.review(Clock.now())) {
      return false;
    } else if (stopsAtClose() && hold.state.isClosing()) {
      hold.stopWork("the client was closed");
    }
    hold.interruptible = this;
    return hold.stopReason == null;
  }

  /** Is called without the mutex. */
  void interrupt() {
    while (true) {
      try {
        interruptIfInside();
        return;
      } catch (VirtualMachineError noHeap) {
        LockSupport.parkNanos(100 * Clock.MS); // The lease must not be released before this.
      }
    }
  }

  private void interruptIfInside() {
    guard.lock();
    try {
      if (isInside) {
        if (!hasSent && witness.interruptedCalls.getAndIncrement() == 0) {
          wasFlagSet = thread.isInterrupted() && witness.hasSeenSince(hold.heldSince);
        }
        hasSent = true;
        InterruptWitness.unseen(thread::interrupt);
      }
    } finally {
      guard.unlock();
    }
  }

  /** Returns whether the client has interrupted the work. It takes that interrupt back. */
  private boolean leave() {
    guard.lock();
    try {
      boolean wasInside = isInside;
      isInside = false;
      if (!wasInside || !hasSent) {
        return hasSent;
      }
    } finally {
      guard.unlock();
    }
    Thread.interrupted();
    Scheduler scheduler = hold.state.scheduler;
    scheduler.run(this::endAfterStop);
    boolean isOuterInterrupted = witness.interruptedCalls.decrementAndGet() > 0;
    if (isOuterInterrupted
        || wasFlagSet
        || witness.hasSeenSince(scheduler.get(hold::inDoubtSince))) {
      thread.interrupt();
    }
    return true;
  }

  /**
   * Work that a close has interrupted may have left other threads running. So its listeners are
   * called and the lock delay follows. The work itself was protected, so its result stands.
   */
  private void endAfterStop() {
    if (hold.review(Clock.now())) {
      hold.letGo();
      hold.lose("SHUTTING_DOWN", hold.stopReason);
    }
  }
}
