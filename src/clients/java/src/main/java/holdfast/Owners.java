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
 */
final class Owners {
  static final class Entry {
    final Lease lease;

    /** One for each open entry, the newest first. Its stack is that of the call that locked. */
    private final Deque<Throwable> origins = new ArrayDeque<>(1);

    /** The callers whose entry was refused because of the loss. */
    final Set<Caller> refused = new HashSet<>();

    Entry(Lease lease) {
      this.lease = lease;
      enter();
    }

    void enter() {
      origins.push(new Throwable());
    }

    /** Where the program has first locked, for a message. */
    String place() {
      return Caller.placeOf(origins.getLast());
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
    boolean isUnlockOfRefusedCall() {
      if (refused.isEmpty()) {
        return false;
      }
      Caller unlock = Caller.ofLock();
      int withEntry = unlock.callsSharedWith(Caller.of(origins.getFirst()));
      return refused.stream().anyMatch(each -> unlock.callsSharedWith(each) > withEntry);
    }
  }

  private static final String DEAD =
      "the thread that locked \"%s\" at %s has ended without unlocking it;"
          + " the lock stays held until the client is closed";

  private record Key(String name, Thread thread) {}

  private final Map<Key, Entry> entries = new ConcurrentHashMap<>();

  /** Returns null unless the calling thread has entered the lock. */
  Entry get(String name) {
    return entries.get(new Key(name, Thread.currentThread()));
  }

  void add(Lease lease) {
    if (entries.put(new Key(lease.name(), Thread.currentThread()), new Entry(lease)) != null) {
      throw new IllegalStateException("a thread has one lease for each lock");
    }
  }

  /** Lowers the count. Returns whether that has ended the entry. */
  boolean leave(Entry entry) {
    if (entry.origins.size() > 1) {
      entry.origins.pop();
      return false;
    }
    entries.remove(new Key(entry.lease.name(), Thread.currentThread()));
    return true;
  }

  /**
   * The caller holds the mutex. Such a lock stays held, because its thread may have started others
   * that rely on it, as {@code main} does in a service.
   */
  void warnOfDeadThreads(Callbacks callbacks) {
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
