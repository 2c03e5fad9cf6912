package holdfast;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;

/**
 * The order in which a close ends what a client has under way.
 *
 * <p>Invariant: it frees no lock that the program may still rely on. For example, a request has
 * read a balance under a lease, and ignores the news of the close. If its session were closed, a
 * rival would deposit at once, and the request would then overwrite that. So its session stays
 * open, and the lock ends when the program releases it or the lease expires.
 */
final class Closing {
  /** The longest wait for the cluster in each step. */
  static final long STEP = 2 * Clock.SECOND;

  private static final String KEPT =
      "the client is closed, but the leases on %s were not released;"
          + " each lock stays taken until its release or the end of its TTL;"
          + " release before you close, or call releaseAllAndClose() once all work has stopped";

  final LateReleases late;

  /** How long a close waits for the holders that it has told to stop. */
  volatile long stopTime = 2 * Clock.SECOND;

  private final ClientState state;
  private final Scheduler scheduler;
  private final Signal changed;
  private volatile boolean hasBegun;
  private boolean hasLeft;
  private boolean releasesAll;
  private boolean isClosed;
  private int openSessions;

  Closing(ClientState state, LateReleases late) {
    this.state = state;
    this.late = late;
    scheduler = state.scheduler;
    changed = new Signal(scheduler);
  }

  /** Needs no mutex. */
  boolean hasBegun() {
    return hasBegun;
  }

  /** Whether it has stopped waiting for work, whose release then needs a new connection. */
  boolean hasLeft() {
    return hasLeft;
  }

  void signal() {
    changed.wakeAll();
  }

  /** Blocks, and is called without the mutex. Waits go first, so that no release grants one. */
  void run(long drainTimeout) {
    // The caller's own work cannot return while it waits here.
    Thread caller = Thread.currentThread();
    if (!scheduler.get(() -> begin(drainTimeout > 0))) {
      await(() -> isClosed || isAwaited(caller), drainTimeout + stopTime + 2 * STEP);
      return;
    }
    await(() -> state.holds.stream().allMatch(hold -> hold.worker == caller), drainTimeout);
    scheduler.run(this::endLeases);
    await(() -> unreleased().allMatch(hold -> hold.worker == caller), stopTime);
    scheduler.run(() -> leaveKept(caller));
    await(() -> !state.hasChores(), STEP);
    scheduler.run(this::closeSessions);
    await(() -> openSessions == 0, STEP);
    scheduler.run(this::stop);
    state.dialer.close();
    scheduler.callbacks.close();
    scheduler.threads.joinAll(Clock.now() + STEP);
  }

  /**
   * The program says that the work under its plain leases has stopped. This blocks for the release
   * of those that an earlier close has kept, and is called without the mutex.
   */
  void releaseAll() {
    List<Result<Row>> results = new ArrayList<>();
    scheduler.run(
        () -> {
          releasesAll = true;
          for (Hold hold : unreleased().filter(each -> !each.isAtWork).toList()) {
            var result = new Result<Row>(scheduler);
            hold.release(Release.Kind.UNFINISHED, result::settle);
            results.add(result);
          }
        });
    results.forEach(Result::join);
  }

  /** The kept leases whose release may still come. */
  private Stream<Hold> unreleased() {
    return state.kept.stream().filter(hold -> !hold.isRunningOut());
  }

  /**
   * Blocks for at most that long, and is called without the mutex. Returns whether it is closed.
   */
  boolean awaitEnd(long most) {
    return await(() -> isClosed, most);
  }

  private boolean isAwaited(Thread thread) {
    return hasWorker(state.holds, thread) || hasWorker(state.kept, thread);
  }

  private static boolean hasWorker(Collection<Hold> holds, Thread thread) {
    return holds.stream().anyMatch(hold -> hold.worker == thread);
  }

  private boolean begin(boolean drains) {
    if (hasBegun) {
      return false;
    }
    hasBegun = true;
    List.copyOf(state.acquires).forEach(acquire -> acquire.fail(HoldfastException.closed()));
    for (Hold hold : state.holds) {
      if (drains && hold.interruptible != null && hold.interruptible.stopsAtClose()) {
        hold.stopWork("the client was closed");
      }
    }
    return true;
  }

  private void endLeases() {
    List.copyOf(state.feeds).forEach(feed -> feed.end(HoldfastException.closed()));
    state.owners.warnOfDeadThreads(scheduler.callbacks);
    for (Hold hold : List.copyOf(state.holds)) {
      if (hold.isRenewed() && (hold.isAtWork || !releasesAll)) {
        hold.keep("SHUTTING_DOWN", "the client was closed");
      } else {
        hold.lose("SHUTTING_DOWN", "the client was closed");
      }
    }
  }

  /** Work that has itself closed the client knows of that, and is not interrupted. */
  private void leaveKept(Thread caller) {
    hasLeft = true;
    sessions().stream().filter(session -> !session.kept.isEmpty()).forEach(Session::leave);
    List<Hold> left = unreleased().toList();
    if (!left.isEmpty()) {
      List<String> names = left.stream().limit(5).map(hold -> hold.names.get(0)).toList();
      String more = left.size() > 5 ? " and " + (left.size() - 5) + " more" : "";
      scheduler.callbacks.warn(KEPT.formatted(names + more), null);
    }
    left.stream().filter(hold -> hold.worker != caller).forEach(Hold::onRenewalsEnded);
  }

  private List<Session> sessions() {
    return state.router.all.stream().flatMap(shard -> shard.sessions.all().stream()).toList();
  }

  private void closeSessions() {
    for (Session session : sessions()) {
      if (!session.isLeft) {
        openSessions++;
        session.close(
            () -> {
              openSessions--;
              signal();
            });
      }
    }
  }

  private void stop() {
    state.router.all.forEach(shard -> shard.end(HoldfastException.closed()));
    scheduler.stop();
    isClosed = true;
    signal();
  }

  private boolean await(BooleanSupplier isDone, long most) {
    long until = Clock.now() + most;
    return Uninterruptibly.await(() -> changed.await(isDone, until));
  }
}
