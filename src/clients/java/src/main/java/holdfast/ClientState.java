package holdfast;

import holdfast.LockOptions.Terms;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.Condition;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** Everything that one client has under way, and the order in which its close ends that. */
final class ClientState {
  private static final long CLOSE_STEP = 2 * Clock.SECOND;

  /** The leases and acquires of this client for one name. */
  private static final class Claim {
    int count;
    long defaultTtlMs;
  }

  final Scheduler scheduler;
  final Router router;
  final Owners owners = new Owners();
  final Set<Feed> feeds = new HashSet<>();

  /** True once a policy has imposed a maximum hold. Until then, acquires are shorter to decide. */
  boolean hasMetHoldMax;

  private final Dialer dialer;
  private final Map<String, Claim> claims = new HashMap<>();
  private final Set<Acquire> acquires = new LinkedHashSet<>();
  private final Set<Hold> holds = new LinkedHashSet<>();
  private final Condition changed;
  private int chores;
  private long scanAt;
  private boolean isClosing;
  private boolean isClosed;

  ClientState(Scheduler scheduler, Dialer dialer, Router router) {
    this.scheduler = scheduler;
    this.dialer = dialer;
    this.router = router;
    changed = scheduler.newCondition();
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
          if (isClosing) {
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

  void add(Hold hold, boolean hasDefaultTtl) {
    holds.add(hold);
    claim(hold.names);
    if (hasDefaultTtl) {
      claims.get(hold.names.get(0)).defaultTtlMs = hold.ttlMs;
    }
  }

  void remove(Hold hold) {
    holds.remove(hold);
    unclaim(hold.names);
    signal();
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
    signal();
  }

  boolean isClosing() {
    return isClosing;
  }

  private void signal() {
    if (isClosing) {
      changed.signalAll();
    }
  }

  void tick(long now) {
    List.copyOf(router.all).forEach(shard -> shard.tick(now));
    List.copyOf(acquires).forEach(acquire -> acquire.tick(now));
    List.copyOf(feeds).forEach(feed -> feed.tick(now));
    if (now >= scanAt) {
      scanAt = now + Clock.SECOND / 2;
      owners.releaseThoseOfDeadThreads();
      holds.stream().filter(hold -> !hold.isRenewed()).toList().forEach(hold -> hold.review(now));
      holds.stream()
          .filter(hold -> hold.delivery != null)
          .toList()
          .forEach(hold -> hold.delivery.review(hold));
    }
  }

  /** Blocks, and is called without the mutex. Waits go first, so that no release grants one. */
  void close(long drainTimeout) {
    if (!scheduler.get(() -> beginClose(drainTimeout > 0))) {
      await(() -> isClosed, drainTimeout + 2 * CLOSE_STEP);
      return;
    }
    await(holds::isEmpty, drainTimeout);
    scheduler.run(
        () -> {
          List.copyOf(feeds).forEach(feed -> feed.end(HoldfastException.closed()));
          List.copyOf(holds).forEach(hold -> hold.lose("SHUTTING_DOWN", "the client was closed"));
        });
    await(() -> chores == 0, CLOSE_STEP);
    int[] open = {0};
    scheduler.run(
        () -> {
          for (Shard shard : router.all) {
            for (Session session : shard.sessions.all()) {
              open[0]++;
              session.close(
                  () -> {
                    open[0]--;
                    signal();
                  });
            }
          }
        });
    await(() -> open[0] == 0, CLOSE_STEP);
    scheduler.run(
        () -> {
          router.all.forEach(shard -> shard.end(HoldfastException.closed()));
          scheduler.stop();
          isClosed = true;
          signal();
        });
    dialer.close();
    scheduler.callbacks.close();
    scheduler.threads.joinAll(Clock.now() + CLOSE_STEP);
  }

  private void interruptLeaders() {
    for (Hold hold : holds) {
      if (hold.interruptible != null && hold.interruptible.stopsAtClose()) {
        hold.stopWork("the client was closed");
      }
    }
  }

  private boolean beginClose(boolean drains) {
    if (isClosing) {
      return false;
    }
    isClosing = true;
    List.copyOf(acquires).forEach(acquire -> acquire.fail(HoldfastException.closed()));
    if (drains) {
      interruptLeaders();
    }
    return true;
  }

  /**
   * Blocks for at most that long, and is called without the mutex. Returns whether it is closed.
   */
  boolean awaitClose(long most) {
    return await(() -> isClosed, most);
  }

  private boolean await(BooleanSupplier isDone, long most) {
    long until = Clock.now() + most;
    return Uninterruptibly.await(() -> scheduler.await(changed, isDone, until));
  }
}
