package holdfast;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Finds the waits that the blocks of this client's own threads keep from ever ending.
 *
 * <p>Invariant: the search refuses no wait that could end. So it counts only blocked threads whose
 * waits have no limit, and only their leases that nothing but the thread can end. For example,
 * another thread may release a plain lease, and a maximum hold ends by itself.
 *
 * <p>A wait for the thread's own block needs no search, and is refused when it is queued. It could
 * end only if that block lost its lease, or if the waiters ahead gave up.
 */
final class Deadlocks {
  private static final String MESSAGE =
      "the wait can never end, because this thread holds that lock, or one that its holder waits"
          + " for; pass the lease on or use a reentrant client.lock(name), and lock in one order";

  private static final String NESTED_READER =
      "this thread reads under that lock already, and would wait behind a writer that waits for it;"
          + " pass the lease on, or use the reentrant client.readWriteLock(name) for both blocks";

  /** The threads that may be blocked for ever, the oldest wait first. */
  private final Map<Thread, Acquire> waits = new LinkedHashMap<>();

  /** By name, the leases of those threads. */
  private final Map<String, List<Hold>> holds = new HashMap<>();

  /** By name, the wait of those threads for an exclusive lease that was queued first. */
  private final Map<String, Acquire> writers = new HashMap<>();

  private Deadlocks(ClientState state) {
    for (Acquire acquire : state.acquires) {
      if (acquire.blocked != null
          && acquire.terms.wait >= Clock.NEVER
          && acquire.queuedAt() != Clock.NEVER) {
        waits.put(acquire.blocked, acquire);
        if (acquire.terms.mode == Mode.EXCLUSIVE) {
          acquire.names.forEach(name -> writers.merge(name, acquire, Deadlocks::earlier));
        }
      }
    }
    for (Hold hold : waits.isEmpty() ? Set.<Hold>of() : state.holds) {
      if (waits.containsKey(hold.worker) && hold.grant.maxHoldMs() == 0) {
        hold.names.forEach(name -> holds.computeIfAbsent(name, key -> new ArrayList<>()).add(hold));
      }
    }
  }

  private static Acquire earlier(Acquire one, Acquire other) {
    return one.queuedAt() <= other.queuedAt() ? one : other;
  }

  /** Fails a wait without a limit that was just queued, if its own thread is in its way. */
  static void refuseSelfWait(ClientState state, Acquire wait, boolean hasWaitersAhead) {
    state.scheduler.assertLocked();
    if (wait.blocked == null || wait.terms.wait < Clock.NEVER) {
      return;
    }
    // The waiters ahead of a set may all be on its other locks.
    boolean isBehindWriter =
        wait.terms.mode == Mode.SHARED && hasWaitersAhead && wait.names.size() == 1;
    for (String name : wait.names) {
      List<Hold> own = state.holdsOf(wait.blocked, name);
      if (!own.isEmpty() && (isBehindWriter || !fits(wait, own))) {
        wait.fail(
            HoldfastException.of("DEADLOCK", fits(wait, own) ? NESTED_READER : MESSAGE, false));
        return;
      }
    }
  }

  /** Fails the newest wait of each cycle with DEADLOCK. */
  static void refuseAll(ClientState state) {
    state.scheduler.assertLocked();
    var search = new Deadlocks(state);
    if (search.holds.isEmpty()) {
      return;
    }
    for (Acquire last = search.victim(); last != null; last = search.victim()) {
      search.waits.remove(last.blocked);
      last.fail(HoldfastException.of("DEADLOCK", MESSAGE, false));
    }
  }

  /** Returns null if every wait can end. */
  private Acquire victim() {
    for (boolean hasShrunk = true; hasShrunk; ) {
      hasShrunk = waits.values().removeIf(wait -> blockersOf(wait).isEmpty());
    }
    List<Acquire> stuck = new ArrayList<>(waits.values());
    for (int at = stuck.size() - 1; at >= 0; at--) {
      if (isInCycle(stuck.get(at))) {
        return stuck.get(at);
      }
    }
    return null;
  }

  /** False for a wait that is only queued behind a cycle, since it ends once that is broken. */
  private boolean isInCycle(Acquire wait) {
    Set<Thread> seen = new HashSet<>();
    Deque<Thread> next = new ArrayDeque<>(blockersOf(wait));
    while (!next.isEmpty()) {
      Thread thread = next.pop();
      if (seen.add(thread)) {
        next.addAll(blockersOf(waits.get(thread)));
      }
    }
    return seen.contains(wait.blocked);
  }

  /** The waiting threads that block this wait, with a lease or with an earlier place in a queue. */
  private List<Thread> blockersOf(Acquire wait) {
    List<Thread> blockers = new ArrayList<>();
    for (String name : wait.names) {
      List<Hold> held =
          holds.getOrDefault(name, List.of()).stream()
              .filter(hold -> waits.containsKey(hold.worker))
              .toList();
      if (!fits(wait, held) || (!held.isEmpty() && isBehindWriter(wait, name))) {
        held.forEach(hold -> blockers.add(hold.worker));
      }
    }
    return blockers;
  }

  private static boolean fits(Acquire wait, List<Hold> held) {
    return switch (wait.terms.mode) {
      case EXCLUSIVE -> held.isEmpty();
      case SHARED -> held.stream().allMatch(hold -> hold.mode == Mode.SHARED);
      case SEMAPHORE ->
          held.stream().allMatch(hold -> hold.mode == Mode.SEMAPHORE)
              && held.stream().mapToLong(hold -> hold.permits).sum() + wait.terms.permits
                  <= held.stream()
                      .mapToInt(hold -> hold.capacity)
                      .reduce(wait.terms.capacity, Math::min);
    };
  }

  private boolean isBehindWriter(Acquire wait, String name) {
    Acquire writer = writers.get(name);
    return writer != null && !writer.isOver() && writer.queuedAt() < wait.began;
  }
}
