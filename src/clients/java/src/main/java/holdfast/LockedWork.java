package holdfast;

import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.BaseStream;

/**
 * Runs work under a lease in the caller's thread, and releases the lease afterwards.
 *
 * <p>Invariant: it releases no lease whose work is known to have left something running. For
 * example, an interrupt ends the work in {@code Future.get}, while the task of that future goes on.
 */
final class LockedWork implements AutoCloseable {
  /** When the client interrupts the work. A leader's work ends only when it is told to. */
  enum Interrupts {
    NEVER,
    ON_LOSS,
    ON_LOSS_OR_CLOSE
  }

  private final Thread thread = Thread.currentThread();

  /** It keeps an interrupt from arriving after the work has ended. */
  private final ReentrantLock guard = new ReentrantLock();

  private final Lease lease;
  private final Hold hold;
  private final Interrupts interrupts;
  private final InterruptWitness witness = InterruptWitness.enter();
  private boolean isInside = true;
  private boolean hasSent;

  /** True if the flag was set before the client's first interrupt, and so is the program's. */
  private boolean wasFlagSet;

  /** Why the work may go on unseen, or null. */
  private String doubt;

  /** True once the release is left to the end of what the work has returned. */
  private boolean isHandedOn;

  private LockedWork(Lease lease, Interrupts interrupts) {
    this.lease = lease;
    this.interrupts = interrupts;
    hold = lease.hold;
  }

  static <L extends Lease, T, E extends Exception> T run(
      L lease, Interrupts interrupts, Work<L, T, E> work) throws E, InterruptedException {
    T result = null;
    boolean hasReturned = false;
    try (var block = new LockedWork(lease, interrupts)) {
      result = block.follow(block.runInside(lease, work));
      hasReturned = true;
    } catch (Exception failure) {
      LeaseLostException.recordWork(failure, hasReturned, result);
      throw failure;
    }
    return result;
  }

  private <L extends Lease, T, E extends Exception> T runInside(L own, Work<L, T, E> work)
      throws E, InterruptedException {
    Exception failure = null;
    try {
      if (interrupts != Interrupts.NEVER && !hold.state.scheduler.get(this::attach)) {
        own.check();
        interrupt();
      }
      return work.run(own);
    } catch (Exception thrown) {
      failure = thrown;
      if (leave()) {
        HoldfastException cause = hold.loss() != null ? hold.loss() : HoldfastException.closed();
        cause.addSuppressed(thrown);
        throw cause;
      }
      throw thrown;
    } finally {
      try {
        leave();
        doubt = doubtOf(failure);
      } finally {
        witness.leave();
      }
    }
  }

  /** {@code failure} may be null. A leader that a close has stopped does not run out. */
  private String doubtOf(Exception failure) {
    if (hasInterrupted()) {
      return hold.isRunningOut() ? "the client has interrupted its work" : null;
    } else if (witness.sentAt >= hold.heldSince) {
      return "the client has interrupted its thread for another lock";
    } else if (thread.isInterrupted() && witness.hasSeenSince(hold.heldSince)) {
      return "its work has stopped waiting for other work";
    }
    return BrokenWait.isIn(failure) ? "its work has stopped waiting for other work" : null;
  }

  /** Returns what the caller gets in place of the work's result. */
  private <T> T follow(T result) {
    if (LazyResult.is(result)) {
      // A publisher may stand for work that has begun.
      doubt = doubt != null || result instanceof BaseStream ? doubt : "its work is a publisher";
      throw LazyResult.refusal(result);
    }
    ReturnedFuture future =
        doubt == null || !hasInterrupted() ? ReturnedFuture.of(lease, result) : null;
    if (future == null) {
      return result;
    }
    isHandedOn = true;
    return future.follow(result, doubt);
  }

  @Override
  public void close() {
    if (doubt != null && !isHandedOn) {
      LeaseLostException loss = hold.state.scheduler.get(() -> hold.letExpire(doubt));
      if (loss != null) {
        throw loss;
      }
    } else if (!isHandedOn) {
      lease.close();
    }
  }

  boolean hasInterrupted() {
    guard.lock();
    try {
      return hasSent;
    } finally {
      guard.unlock();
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
        LockSupport.parkNanos(100 * Clock.MS); // The work must still be told.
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
        witness.sentAt = Clock.now();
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
      hold.interruptible = null;
      hold.keep("SHUTTING_DOWN", hold.stopReason);
    }
  }
}
