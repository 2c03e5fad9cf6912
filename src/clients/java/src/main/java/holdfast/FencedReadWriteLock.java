package holdfast;

import java.util.concurrent.locks.ReadWriteLock;

/**
 * A fair, reentrant {@link ReadWriteLock} across processes. Both its locks are a {@link
 * FencedLock}, and the write lock is the same as {@link Namespace#lock(String)}.
 *
 * <p>Invariants:
 *
 * <ul>
 *   <li>A thread has one lease and one token for the name, from its first lock to its last unlock.
 *       So a reader enters again beside a waiting writer, and a writer may read.
 *   <li>While a thread has the write lock, its lease is exclusive. If it unlocks that and keeps the
 *       read lock, the same lease becomes shared, so no other writer gets in between.
 *   <li>A shared lease never becomes exclusive. A thread that has only the read lock gets DEADLOCK
 *       from every call that would take the write lock, and keeps the read lock.
 * </ul>
 */
public final class FencedReadWriteLock implements ReadWriteLock {
  private final FencedLock readLock;
  private final FencedLock writeLock;

  FencedReadWriteLock(Namespace namespace, String name, LockOptions options) {
    readLock = new FencedLock(namespace, name, options, Mode.SHARED);
    writeLock = new FencedLock(namespace, name, options, Mode.EXCLUSIVE);
  }

  @Override
  public FencedLock readLock() {
    return readLock;
  }

  @Override
  public FencedLock writeLock() {
    return writeLock;
  }
}
