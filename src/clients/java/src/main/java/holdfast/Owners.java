package holdfast;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Which thread has entered which {@link FencedLock}, and how often. Only that thread uses its entry
 * while it lives, so this needs no mutex, and no thread-local either.
 */
final class Owners {
  static final class Entry {
    final Lease lease;
    long count = 1;

    Entry(Lease lease) {
      this.lease = lease;
    }
  }

  private record Key(String name, Thread thread) {}

  private final Map<Key, Entry> entries = new ConcurrentHashMap<>();

  /** Returns null unless the calling thread has entered the lock. */
  Entry get(String name) {
    return entries.get(new Key(name, Thread.currentThread()));
  }

  void add(Lease lease) {
    lease.hold.worker = Thread.currentThread();
    if (entries.put(new Key(lease.name(), Thread.currentThread()), new Entry(lease)) != null) {
      throw new IllegalStateException("a thread has one lease for each lock");
    }
  }

  void remove(String name) {
    entries.remove(new Key(name, Thread.currentThread()));
  }

  /** The caller holds the mutex. */
  void releaseThoseOfDeadThreads() {
    entries.forEach(
        (key, entry) -> {
          if (!key.thread.isAlive()) {
            entries.remove(key);
            entry.lease.hold.lose("LEASE_EXPIRED", "its thread has ended without unlocking it");
          }
        });
  }
}
