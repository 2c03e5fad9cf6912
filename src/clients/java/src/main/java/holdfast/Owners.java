package holdfast;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Which thread has entered which {@link FencedLock}, and how often. Only that thread uses its entry
 * while it lives, so this needs no mutex, and no thread-local either.
 *
 * <p>Invariant: a thread gets no new lease for a lock until it has unlocked every entry. For
 * example, a block reads under token 5 and loses its lease. If a call inside that block got token
 * 8, it would write the old data, and a guard would accept that. The client cannot know whether a
 * call is inside the old block or belongs to the next task, so it refuses both.
 *
 * <p>The unlock that ends an entry may be that of a refused call. Then the entry leaves a {@link
 * Doubt}, which refuses in its place.
 *
 * <p>A thread's read lock and write lock on a name are one entry with one lease. So the invariant
 * holds across both: a writer that has lost its lease cannot read under a new one either.
 */
final class Owners {
  /** One call that has locked and is not unlocked yet. */
  private record Origin(Mode mode, Throwable stack) {}

  static final class Entry {
    final Lease lease;

    /** The newest comes first. */
    private final Deque<Origin> origins = new ArrayDeque<>(1);

    /** The stack of the call that got the lease. A downgrade removes its origin before others. */
    private final Throwable first;

    /** The callers whose entry was refused because of the loss. */
    private final Set<Caller> refused = new HashSet<>();

    /** The refused calls, less the unlocks that did not count. */
    private int unpaired;

    Entry(Lease lease) {
      this.lease = lease;
      enter(lease.mode());
      first = origins.getFirst().stack;
    }

    void enter(Mode mode) {
      if (mode == Mode.EXCLUSIVE && lease.mode() != Mode.EXCLUSIVE) {
        throw new IllegalStateException("a writer has an exclusive lease");
      }
      origins.push(new Origin(mode, new Throwable()));
    }

    boolean has(Mode mode) {
      return newest(mode) != null;
    }

    boolean isLeft() {
      return origins.isEmpty();
    }

    /** Whether an unlock may follow for a call that was refused because of the loss. */
    boolean hasUnpaired() {
      return unpaired > 0;
    }

    private Origin newest(Mode mode) {
      for (Origin origin : origins) {
        if (origin.mode == mode) {
          return origin;
        }
      }
      return null;
    }

    void onRefused() {
      refused.add(Caller.ofLock());
      unpaired++;
    }

    /** Where the program has first locked, for a message. */
    String place() {
      return Caller.placeOf(first);
    }

    /**
     * Returns true for an unlock that may belong to a nested call whose lock was refused, as in
     * {@code try { lock(); } finally { unlock(); }}. It would end the entry of the outer block,
     * which still runs.
     *
     * <p>For example, {@code deposit} locks, and {@code save} inside it is refused. An unlock
     * within that call of {@code save}, also through a helper, shares two calls with the refusal
     * and only one with the newest entry. The unlock of {@code deposit} shares one with both, and
     * counts.
     */
    private boolean isUnlockOfRefusedCall(Origin newest) {
      if (refused.isEmpty()) {
        return false;
      }
      Caller unlock = Caller.ofLock();
      int withEntry = unlock.callsSharedWith(Caller.of(newest.stack));
      return refused.stream().anyMatch(each -> unlock.callsSharedWith(each) > withEntry);
    }
  }

  /**
   * An entry whose block may still run, although its count is zero.
   *
   * <p>For example, a method has locked, and then runs {@code try { lock(); } finally { unlock();
   * }} for each of two items. The first lock is refused, and its unlock looks like that of the
   * outer block. The second lock must not get a new token.
   */
  private static final class Doubt {
    private final Entry entry;
    private final Caller origin;

    /** The number of calls that enclose the lock and the unlock. The last one has the block. */
    private final int depth;

    /** False if the stacks do not tell the block's own place from others, as without lines. */
    private final boolean isPlaceKnown;

    /** The line of that method before which the block has no code. */
    private final int firstLine;

    private Doubt(Entry entry) {
      this.entry = entry;
      origin = Caller.of(entry.first);
      Caller unlock = Caller.ofLock();
      depth = unlock.callsSharedWith(origin);
      isPlaceKnown =
          depth > 0
              && !(entry.refused.contains(origin)
                  && origin.frames().get(depth - 1).equals(unlock.frames().get(depth - 1)));
      firstLine = isPlaceKnown && lineOf(unlock) > lineOf(origin) ? lineOf(origin) : -1;
    }

    private int lineOf(Caller caller) {
      return caller.frames().get(depth - 1).line();
    }

    /** The block has ended if its method has returned, or has come back to its first lock. */
    private boolean isEndedBy(Caller lock) {
      int shared = lock.callsSharedWith(origin);
      return shared < depth
          || (isPlaceKnown && (shared > depth || lock.equals(origin) || lineOf(lock) < firstLine));
    }
  }

  private static final String DEAD =
      "the thread that locked \"%s\" at %s has ended without unlocking it;"
          + " the lock is renewed until the client is closed";

  private record Key(String name, Thread thread) {}

  private final Map<Key, Entry> entries = new ConcurrentHashMap<>();
  private final Map<Key, Doubt> doubts = new ConcurrentHashMap<>();

  /** Returns null unless the calling thread has entered the lock. */
  Entry get(String name) {
    return entries.get(new Key(name, Thread.currentThread()));
  }

  /** Is called before a first lock. Returns the entry whose block may enclose it, or null. */
  Entry refuseInDoubt(String name) {
    Key key = new Key(name, Thread.currentThread());
    Doubt doubt = doubts.get(key);
    if (doubt == null || doubt.isEndedBy(Caller.ofLock())) {
      doubts.remove(key);
      return null;
    }
    doubt.entry.unpaired++;
    return doubt.entry;
  }

  /**
   * Is called for an unlock without an entry. Returns the entry in doubt, or null. Once every lock
   * and every refusal has had an unlock, no block is left.
   */
  Entry leaveInDoubt(String name) {
    Key key = new Key(name, Thread.currentThread());
    Doubt doubt = doubts.get(key);
    if (doubt != null && --doubt.entry.unpaired == 0) {
      doubts.remove(key);
    }
    return doubt == null ? null : doubt.entry;
  }

  void add(Lease lease) {
    Key key = new Key(lease.name(), Thread.currentThread());
    if (doubts.containsKey(key) || entries.put(key, new Entry(lease)) != null) {
      throw new IllegalStateException("a thread gets no new lease while its old block may run");
    }
  }

  /** Lowers the mode's count, unless the unlock is a refused call's. Returns true at zero. */
  boolean leave(Entry entry, Mode mode) {
    Origin newest = entry.newest(mode);
    if (newest == null || entry.isUnlockOfRefusedCall(newest)) {
      entry.unpaired--;
      return false;
    }
    entry.origins.removeFirstOccurrence(newest);
    if (!entry.isLeft()) {
      return !entry.has(mode);
    }
    Key key = new Key(entry.lease.name(), Thread.currentThread());
    if (entry.unpaired > 0) {
      doubts.put(key, new Doubt(entry));
    }
    entries.remove(key);
    return true;
  }

  /**
   * The caller holds the mutex. Such a lock stays held, because its thread may have started others
   * that rely on it, as {@code main} does in a service.
   */
  void warnOfDeadThreads(Callbacks callbacks) {
    doubts.keySet().removeIf(key -> !key.thread.isAlive());
    entries.forEach(
        (key, entry) -> {
          if (!key.thread.isAlive()) {
            entries.remove(key);
            if (entry.lease.hold.endWork()) {
              callbacks.warn(DEAD.formatted(key.name, entry.place()), null);
            }
          }
        });
  }
}
