package holdfast;

import holdfast.LockOptions.Terms;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/** Everything that one client has under way. */
final class ClientState {
  /** The leases and acquires of this client for one name. */
  private static final class Claim {
    int count;
    long defaultTtlMs;
    final List<Hold> holds = new ArrayList<>(0);
  }

  final Scheduler scheduler;
  final Dialer dialer;
  final Router router;
  final Closing closing;
  final Owners owners = new Owners();
  final Set<Acquire> acquires = new LinkedHashSet<>();
  final Set<Hold> holds = new LinkedHashSet<>();

  /** The leases that have ended here, and whose locks the sessions keep. */
  final Set<Hold> kept = new LinkedHashSet<>();

  /** The lost leases whose holders are yet to be told, because the heap was full. */
  final List<Hold> untold = new ArrayList<>();

  final Set<Feed> feeds = new HashSet<>();

  /** True once a policy has imposed a maximum hold. Until then, acquires are shorter to decide. */
  boolean hasMetHoldMax;

  private final Map<String, Claim> claims = new HashMap<>();
  private int chores;

  /** When the next search for leaks and deadlocks is due. */
  long scanAt;

  ClientState(Scheduler scheduler, Dialer dialer, Router router, Assembly assembly) {
    this.scheduler = scheduler;
    this.router = router;
    this.dialer = dialer;
    closing = new Closing(this, new LateReleases(scheduler, assembly));
  }

  void start() {
    scheduler.start(this::tick);
  }

  /** Takes the mutex. */
  Acquire acquire(List<String> names, Terms terms, boolean isRenewed, Acquire.Listener listener) {
    return scheduler.get(
        () -> {
          Acquire acquire = new Acquire(this, names, terms, isRenewed, listener);
          acquires.add(acquire);
          acquire.isBehind = claim(names) && acquire.mayWait();
          if (isClosing()) {
            acquire.fail(HoldfastException.closed());
          } else {
            acquire.start();
          }
          return acquire;
        });
  }

  /** Takes the mutex for {@code step}, and waits for the result that it gives to the listener. */
  Row call(Consumer<Call.Listener> step) {
    var result = new Result<Row>(scheduler);
    scheduler.run(() -> step.accept(result::settle));
    return result.join();
  }

  /** Returns whether one of the names was claimed already. */
  private boolean claim(List<String> names) {
    scheduler.assertLocked();
    boolean isBehind = false;
    for (String name : names) {
      isBehind |= claims.computeIfAbsent(name, key -> new Claim()).count++ > 0;
    }
    return isBehind;
  }

  private void unclaim(List<String> names) {
    scheduler.assertLocked();
    for (String name : names) {
      claims.compute(name, (key, claim) -> --claim.count == 0 ? null : claim);
    }
  }

  /** The TTL that the cluster has given a lease of this claimed name, or 0. */
  long defaultTtlMs(String name) {
    return claims.get(name).defaultTtlMs;
  }

  /** The leases on this claimed name under which the thread works. */
  List<Hold> holdsOf(Thread thread, String name) {
    return claims.get(name).holds.stream().filter(hold -> hold.worker == thread).toList();
  }

  void add(Hold hold, boolean hasDefaultTtl) {
    holds.add(hold);
    claim(hold.names);
    for (String name : hold.names) {
      claims.get(name).holds.add(hold);
    }
    if (hasDefaultTtl) {
      claims.get(hold.names.get(0)).defaultTtlMs = hold.ttlMs;
    }
  }

  void remove(Hold hold) {
    holds.remove(hold);
    for (String name : hold.names) {
      claims.get(name).holds.remove(hold);
    }
    unclaim(hold.names);
    closing.signal();
  }

  void remove(Acquire acquire) {
    acquires.remove(acquire);
    unclaim(acquire.names);
  }

  /** Of the locks that a thread works under, the one most likely to move with {@code name}. */
  String closestName(Thread thread, String name) {
    char[] wanted = name.toCharArray();
    return holds.stream()
        .filter(hold -> hold.worker == thread)
        .flatMap(hold -> hold.names.stream())
        .max(Comparator.comparingInt(own -> Arrays.mismatch(own.toCharArray(), wanted) & 0xffff))
        .orElse(null);
  }

  /** A release, a cancel or the close of a session has begun. {@code session} may be null. */
  void beginChore(Session session) {
    scheduler.assertLocked();
    chores++;
    if (session != null) {
      session.chores++;
    }
  }

  void endChore(Session session) {
    scheduler.assertLocked();
    chores--;
    if (session != null) {
      session.chores--;
    }
    closing.signal();
  }

  boolean isClosing() {
    return closing.hasBegun();
  }

  boolean hasChores() {
    return chores > 0;
  }

  void tick(long now) {
    while (!untold.isEmpty()) {
      untold.get(0).tell();
    }
    List.copyOf(router.all).forEach(shard -> shard.tick(now));
    List.copyOf(acquires).forEach(acquire -> acquire.tick(now));
    List.copyOf(feeds).forEach(feed -> feed.tick(now));
    if (now >= scanAt) {
      scanAt = now + Clock.SECOND / 2;
      owners.warnOfDeadThreads(scheduler.callbacks);
      holds.stream().filter(hold -> !hold.isRenewed()).toList().forEach(hold -> hold.review(now));
      holds.forEach(Hold::warnIfDropped);
      holds.forEach(hold -> hold.warnIfFutureLasts(now));
      Deadlocks.refuseAll(this);
      List.copyOf(kept).forEach(hold -> hold.reviewKept(now));
    }
  }
}
