package holdfast;

import java.util.Collection;
import java.util.List;
import java.util.function.BooleanSupplier;

/**
 * The order in which a close ends what a client has under way.
 *
 * <p>Invariant: it frees no lock whose work has not returned. For example, a request has read a
 * balance under {@code withLock}, and ignores the news of the close. If its session were closed, a
 * rival would deposit at once, and the request would then overwrite that. So its session stays
 * open, and the lock ends when the work returns or the lease expires.
 */
final class Closing {
  /** The longest wait for the cluster in each step. */
  static final long STEP = 2 * Clock.SECOND;

  private static final String KEPT =
      "the client is closed, but the work under %s has not returned;"
          + " each lock stays taken until its work returns or its TTL ends";

  final LateReleases late;

  /** How long it waits for work that it has told to stop. */
  volatile long stopTime = 2 * Clock.SECOND;

  private final ClientState state;
  private final Scheduler scheduler;
  private final Signal changed;
  private boolean hasBegun;
  private boolean hasLeft;
  private boolean isClosed;
  private int openSessions;

  Closing(ClientState state, LateReleases late) {
    this.state = state;
    this.late = late;
    scheduler = state.scheduler;
    changed = new Signal(scheduler);
  }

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
    await(() -> state.kept.stream().noneMatch(h -> h.isAtWork && h.worker != caller), stopTime);
    scheduler.run(this::leaveKept);
    await(() -> !state.hasChores(), STEP);
    scheduler.run(this::closeSessions);
    await(() -> openSessions == 0, STEP);
    scheduler.run(this::stop);
    state.dialer.close();
    scheduler.callbacks.close();
    scheduler.threads.joinAll(Clock.now() + STEP);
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
      if (hold.isAtWork) {
        hold.keep("SHUTTING_DOWN", "the client was closed");
      } else {
        hold.lose("SHUTTING_DOWN", "the client was closed");
      }
    }
  }

  private void leaveKept() {
    hasLeft = true;
    sessions().stream().filter(session -> !session.kept.isEmpty()).forEach(Session::leave);
    if (!state.kept.isEmpty()) {
      List<String> names = state.kept.stream().limit(5).map(hold -> hold.names.get(0)).toList();
      String more = state.kept.size() > 5 ? " and " + (state.kept.size() - 5) + " more" : "";
      scheduler.callbacks.warn(KEPT.formatted(names + more), null);
    }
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
