package holdfast;

import holdfast.Namespace.Use;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * A fair, reentrant {@link Lock} across processes, with a fencing token.
 *
 * <p>Its owner is a thread of one client, whichever object for the name was used. Entering again
 * sends nothing and keeps the token. After a loss, entering again throws a {@link
 * LeaseLostException}: it neither returns false nor acquires anew, because the outer work would go
 * on under a lock that somebody else has had in between.
 *
 * <p>So always unlock, also after a loss. A thread that skips its unlock, for example because
 * {@link #isHeldByCurrentThread()} has returned false, cannot take this lock again.
 *
 * <p>After a refused entry, an unlock may be that of the refused call. So the method that had the
 * lock can take it again only at the same place, or once each refused call has had an unlock too.
 *
 * <p>If the owning thread ends without unlocking, the lock is renewed until the client is closed,
 * and the client logs a warning.
 *
 * <p>The read lock of a {@link FencedReadWriteLock} follows the same rules.
 */
public class FencedLock implements Lock {
  private static final String STILL_INSIDE =
      "; this thread locked it at %s, and cannot lock it again before that block calls unlock(),"
          + " which it must do even if isHeldByCurrentThread() is false; an unlock() in another"
          + " method, within which a lock() was refused, does not count";

  private static final String MAYBE_INSIDE =
      "; this thread locked it at %s, and that block may still run, because its unlock() may have"
          + " been that of a refused lock(); lock again at that place, or after its method returns";

  private static final String UPGRADE =
      "this thread has the read lock of \"%s\", so its write lock would wait for ever;"
          + " unlock the read lock first, and read again under the write lock";

  private final Namespace namespace;
  private final Owners owners;
  private final String name;
  private final String fullName;
  private final Mode mode;
  final LockOptions options;

  FencedLock(Namespace namespace, String name, LockOptions options) {
    this(namespace, name, options, Mode.EXCLUSIVE);
  }

  FencedLock(Namespace namespace, String name, LockOptions options, Mode mode) {
    if (Namespace.termsOf(options).mode != Mode.EXCLUSIVE) {
      throw HoldfastException.badRequest(
          "a Lock has no mode in its options; use readWriteLock(name).readLock() to share it,"
              + " or acquire for a semaphore");
    } else if (options.terms.hasWait) {
      throw HoldfastException.badRequest("a Lock has no wait in its options; give it to tryLock");
    }
    this.namespace = namespace;
    this.name = name;
    this.mode = mode;
    this.options = mode == Mode.SHARED ? options.withShared() : options;
    fullName = namespace.fullName(name);
    owners = namespace.state.owners;
  }

  /** Waits without a limit, also through an outage. An interrupt is kept for later. */
  @Override
  public void lock() {
    lockWith(options);
  }

  /** Waits without a limit, also through an outage. An interrupt cancels the wait. */
  @Override
  public void lockInterruptibly() throws InterruptedException {
    enter(options.withWait(LockOptions.FOREVER));
  }

  /** Returns false only if the lock is taken or has waiters. */
  @Override
  public boolean tryLock() {
    if (entersAgain()) {
      return true;
    }
    try {
      owners.add(namespace.join(name, options.withWait(Duration.ZERO), Use.WORK));
      return true;
    } catch (LockBusyException busy) {
      return false;
    }
  }

  /**
   * Returns false only if the lock is still taken when the time is up. In an outage it throws after
   * the client's timeout, even if the time is shorter.
   */
  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    return tryLockWith(Duration.ofNanos(Checks.given("the unit", unit).toNanos(time)), options);
  }

  /**
   * Lowers the count, and frees the lock at zero. That also works on an interrupted thread. If the
   * cluster cannot be reached, it goes on in the background.
   *
   * <p>A writer that also has the read lock keeps that. This downgrade throws nothing, so that the
   * program reaches the read lock's unlock, which reports a loss.
   *
   * @throws LockLostException if the lock was lost; the count is lowered all the same, except in a
   *     nested call within which an attempt to lock was refused
   * @throws IllegalMonitorStateException if the calling thread is not the owner
   */
  @Override
  public void unlock() {
    Owners.Entry inDoubt = owners.leaveInDoubt(fullName);
    Owners.Entry entry = inDoubt != null ? inDoubt : owners.get(fullName);
    if (entry == null || (inDoubt == null && !entry.has(mode) && !entry.hasUnpaired())) {
      throw notLocked();
    }
    try {
      boolean isLast = inDoubt == null && owners.leave(entry, mode);
      if (isLast && entry.isLeft()) {
        release(entry.lease);
      } else if (isLast && mode == Mode.EXCLUSIVE) {
        entry.lease.downgrade();
      } else {
        entry.lease.check();
      }
    } catch (LeaseLostException loss) {
      throw new LockLostException(loss);
    }
  }

  /** Conditions are not supported. */
  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("a Holdfast lock has no conditions");
  }

  /**
   * {@return the fencing token of the calling thread, also after a loss}
   *
   * @throws IllegalMonitorStateException if the calling thread is not the owner
   */
  public long token() {
    return lease().token();
  }

  /** {@return whether the calling thread has entered the lock, and has not lost it} */
  public boolean isHeldByCurrentThread() {
    Owners.Entry entry = owners.get(fullName);
    return entry != null && entry.has(mode) && entry.lease.isHeld();
  }

  /**
   * {@return the calling thread's lease, to check it or to listen for its loss} Leave its release
   * to {@link #unlock()}.
   *
   * @throws IllegalMonitorStateException if the calling thread is not the owner
   */
  public Lease lease() {
    Owners.Entry entry = owners.get(fullName);
    if (entry == null || !entry.has(mode)) {
      throw notLocked();
    }
    return entry.lease;
  }

  @Override
  public String toString() {
    return "FencedLock[name=" + fullName + (mode == Mode.SHARED ? ", shared]" : "]");
  }

  void release(Lease lease) {
    lease.close();
  }

  void lockWith(LockOptions chosen) {
    if (!entersAgain()) {
      owners.add(namespace.join(name, chosen.withWait(LockOptions.FOREVER), Use.WORK));
    }
  }

  boolean tryLockWith(Duration wait, LockOptions chosen) throws InterruptedException {
    try {
      enter(chosen.withWait(Checks.given("the wait", wait).isNegative() ? Duration.ZERO : wait));
      return true;
    } catch (LockBusyException busy) {
      return false;
    }
  }

  private void enter(LockOptions chosen) throws InterruptedException {
    if (Thread.interrupted()) {
      Owners.Entry entry = owners.get(fullName);
      if (entry == null) {
        owners.refuseInDoubt(fullName); // Its unlock must not count as that of the block.
      } else if (!entry.lease.isHeld()) {
        entry.onRefused(); // The interrupt may be that of the loss.
      }
      throw new InterruptedException();
    } else if (!entersAgain()) {
      owners.add(namespace.acquireForWork(name, chosen));
    }
  }

  private boolean entersAgain() {
    Owners.Entry entry = owners.get(fullName);
    if (entry == null) {
      Owners.Entry inDoubt = owners.refuseInDoubt(fullName);
      if (inDoubt != null) {
        throw refusal(inDoubt, MAYBE_INSIDE);
      }
      return false;
    } else if (!entry.lease.isHeld()) {
      entry.onRefused();
      throw refusal(entry, STILL_INSIDE);
    } else if (mode == Mode.EXCLUSIVE && !entry.has(mode)) {
      throw HoldfastException.of("DEADLOCK", UPGRADE.formatted(fullName), false);
    }
    entry.enter(mode);
    return true;
  }

  private static LeaseLostException refusal(Owners.Entry entry, String advice) {
    LeaseLostException end = entry.lease.end();
    return new LeaseLostException(end.code(), end.getMessage() + advice.formatted(entry.place()));
  }

  private IllegalMonitorStateException notLocked() {
    String how = mode == Mode.SHARED ? " for reading" : "";
    return new IllegalMonitorStateException("this thread has not locked \"" + fullName + '"' + how);
  }
}
