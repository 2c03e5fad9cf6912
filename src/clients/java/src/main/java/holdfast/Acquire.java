package holdfast;

import holdfast.LockOptions.Terms;
import holdfast.Schema.AcquireReply;
import holdfast.Schema.CancelReply;
import holdfast.Schema.QueuedReply;
import holdfast.Schema.RenewReply;
import java.util.List;
import java.util.concurrent.locks.LockSupport;

/**
 * One acquire, from its call to a confirmed lease or an error.
 *
 * <p>It is in one of five states, which its fields show:
 *
 * <ol>
 *   <li><b>Preparing:</b> {@code call} and {@code hold} are null. It waits for its shard, for room
 *       in a session, or for the end of a pause. Every new request begins here.
 *   <li><b>Sent:</b> it has a {@code call}, which the shard repeats under the same request id until
 *       a node decides it. A refusal leads back to the first state, or ends the acquire.
 *   <li><b>Queued:</b> as before, but the cluster has confirmed the wait. From now on, an outage no
 *       longer ends it before its wait is over.
 *   <li><b>Confirming:</b> it has a {@code hold} and no {@code call}. A late or replayed grant is
 *       renewed before the caller gets it. For example, a grant for 10 s that comes after a wait of
 *       30 s could have been made at any time in that wait, so no part of it is known to be left.
 *   <li><b>Over:</b> the listener has been called, and replies and timers no longer change it.
 * </ol>
 *
 * <p>Invariants: at most one of its requests is undecided, apart from those that are being
 * cancelled. After an error, the client gives back whatever the cluster grants it.
 */
final class Acquire {
  /** Exactly one of the two is null. */
  interface Listener {
    void onEnd(Hold hold, HoldfastException error);
  }

  /** The cluster's default limit. A longer wait is sent without a limit, and ended here. */
  private static final long WAIT_MS_MAX = 3_600_000;

  /** The cluster keeps the result of a free-form id for at least a minute. */
  private static final long RESULT_KEPT = 50 * Clock.SECOND;

  final List<String> names;

  /** True if it waits behind another lease or wait of this client. */
  boolean isBehind;

  /** The thread that can do nothing else until this is over, or null. */
  volatile Thread blocked;

  final Terms terms;
  final long began = Clock.now();

  private final ClientState state;
  private final Scheduler scheduler;
  private final Listener listener;
  private final Route route;
  private final Thread thread;
  private final long waitUntil;

  /** The request id of a lease without a session, or else null. */
  private final byte[] freeId;

  /** When it fails for lack of a decision. Being queued moves this past the end of the wait. */
  private long giveUpAt;

  /** Since when it has not been queued at a connected leader, or NEVER while it is. */
  private long stalledSince = began;

  /** When the cluster first confirmed the wait of the newest request, or NEVER. */
  private long queuedAt = Clock.NEVER;

  /** The wait of the newest request. */
  private long waitMs;

  /** The longest wait that the cluster is not known to refuse. Each refusal halves it. */
  private long waitMsMax = WAIT_MS_MAX;

  /** False once the cluster has refused a wait without a limit. */
  private boolean mayBeUnlimited = true;

  /** Whether the newest request accepts the maximum hold of a policy. */
  private boolean acceptsHoldMax;

  /** A lock of the calling thread, with which a request passes the pause of a move, or null. */
  private String within;

  /** The pauses so far, each of which lengthens the next. */
  private int restarts;

  /** Why the previous request has left no lease, or null. */
  private HoldfastException lastError;

  /** Set while it is sent, queued or confirming, unless it has a free-form id. */
  private Session session;

  /** The request id of {@code call} in that session. */
  private Attempt attempt;

  private Call call;
  private Hold hold;
  private boolean isOver;

  Acquire(
      ClientState state, List<String> names, Terms terms, boolean isRenewed, Listener listener) {
    this.state = state;
    this.names = names;
    this.terms = terms;
    this.listener = listener;
    scheduler = state.scheduler;
    thread = scheduler.caller();
    route = new Route(scheduler, state.router, names.get(0));
    freeId = isRenewed ? null : RequestIds.next();
    waitUntil = began + terms.wait;
    boolean outlastsOutages = terms.hasWait && terms.wait >= Clock.NEVER;
    long patience = isRenewed ? scheduler.timeout : Math.min(scheduler.timeout, RESULT_KEPT);
    giveUpAt = outlastsOutages ? waitUntil : began + patience;
  }

  boolean isOver() {
    return isOver;
  }

  Shard shard() {
    return route.shard;
  }

  boolean mayWait() {
    return terms.wait > 0;
  }

  long queuedAt() {
    return queuedAt;
  }

  void start() {
    scheduler.assertLocked();
    route.choose(this::isOver, this::onShard);
  }

  private void onShard(Shard shard) {
    if (freeId != null) {
      send(freeId, null, route.checkedEpoch);
      return;
    }
    long ttlMs = terms.ttlMs == 0 && isBehind ? state.defaultTtlMs(names.get(0)) : terms.ttlMs;
    enter(shard.sessions.choose(ttlMs, isBehind), false);
  }

  /** The session has opened, has room again, or has failed. It may be null. */
  void onSession(Session ready, HoldfastException error) {
    if (isOver) {
      return;
    } else if (error != null) {
      onFailure(error);
    } else if (ready != null && ready.isOpen()) {
      enter(ready, true);
    } else {
      start();
    }
  }

  private void enter(Session chosen, boolean wasParked) {
    if (chosen.enter(this, wasParked)) {
      session = chosen;
      attempt = new Attempt(state, route.shard, chosen);
      send(attempt.sequence, chosen.id, 0);
    }
  }

  private void send(Object request, byte[] sessionId, long checkedEpoch) {
    if (call != null || hold != null) {
      throw new IllegalStateException("an acquire has one request or grant at a time");
    }
    waitMs = mayWait() ? Math.max(1, Clock.toMs(waitUntil - Clock.now())) : 0;
    if (waitMs > waitMsMax) {
      waitMs = mayBeUnlimited ? Schema.WAIT_UNLIMITED_MS : waitMsMax;
    }
    acceptsHoldMax = freeId != null || terms.maxHoldMs > 0 || state.hasMetHoldMax;
    var more = new Wire.Extras(waitMs, acceptsHoldMax, checkedEpoch, within);
    Object[] operation = Wire.acquire(request, sessionId, names, terms, more);
    call = new Call(operation, Call.Kind.WRITE, this::onReply);
    call.handlesMoves = true;
    if (attempt != null) {
      attempt.call = call;
      call.session = session;
      call.sequences = session.sequences;
      call.onPart = this::onQueued;
    }
    route.shard.send(call);
  }

  /** A wait that was queued lasts until its time is up, whatever happens to the cluster. */
  private void onQueued(Row reply) {
    boolean isFirst = queuedAt == Clock.NEVER;
    giveUpAt = waitUntil + scheduler.timeout;
    queuedAt = Math.min(queuedAt, Clock.now());
    attempt.onQueued();
    if (isFirst && !isOver) {
      // A replay does not say how many wait ahead.
      Deadlocks.refuseSelfWait(
          state, this, reply.number(QueuedReply.AHEAD) > 0 || reply.isReplay());
    }
  }

  private void onReply(Row reply, HoldfastException error) {
    Call answered = call;
    endRequest(error == null || error.reply().isApplied());
    if (error == null) {
      confirm(reply, answered.firstSentAt);
      return;
    }
    if (error.is("SESSION_EXPIRED") && session != null) {
      session.end("its session has ended");
    }
    leaveSession();
    onFailure(error);
  }

  private void endRequest(boolean isDecided) {
    Attempt ended = attempt;
    Call last = call;
    attempt = null;
    call = null;
    queuedAt = Clock.NEVER;
    if (ended != null) {
      ended.end(isDecided);
    } else if (last != null) {
      boolean isInDoubt = !isDecided && last.mayHaveEffect();
      route.shard.abandon(last);
      if (isInDoubt) {
        cancelFreeId();
      }
    }
  }

  private void cancelFreeId() {
    String name = names.get(0);
    Route own = new Route(scheduler, state.router, name);
    state.beginChore(null);
    own.call(
        epoch -> Wire.cancel(null, freeId, name, epoch),
        Call.Kind.WRITE,
        Clock.now() + terms.ttlMs * Clock.MS + scheduler.timeout,
        (reply, error) -> {
          if (error == null && reply.has(CancelReply.LEASE)) {
            Release.send(
                state,
                own.shard,
                null,
                reply.bytes(CancelReply.LEASE),
                Release.Kind.UNUSED,
                (r, e) -> {});
          }
          state.endChore(null);
        });
  }

  private void leaveSession() {
    if (session != null) {
      session.acquires.remove(this);
      session = null;
    }
  }

  /** Decides whether a new request follows one that has left no lease. */
  private void onFailure(HoldfastException error) {
    lastError = error;
    boolean isWaiting = giveUpAt >= waitUntil && Clock.now() < waitUntil;
    if (error.is("WRONG_SHARD")) {
      route.follow(error, this::start);
    } else if (error.is("SHARD_MOVING")) {
      giveUpAt = Math.max(giveUpAt, waitUntil);
      boolean mayPass = within == null && error.reason().equals("paused");
      within = mayPass ? state.closestName(thread, names.get(0)) : within;
      scheduler.after(mayPass && within != null ? 0 : Clock.backoff(restarts++), this::start);
    } else if (error.field().equals("accepts_hold_max") && !acceptsHoldMax) {
      state.hasMetHoldMax = true;
      start();
    } else if (error.field().equals("wait_ms") && waitMs > 1) {
      mayBeUnlimited &= waitMs != Schema.WAIT_UNLIMITED_MS;
      waitMsMax = Math.min(waitMs, waitMsMax) / 2;
      start();
    } else if (error.is("WAIT_TIMEOUT") && isWaiting) {
      // A limit of the cluster has cut the wait short.
      start();
    } else if (freeId == null
        && (error.is("SESSION_EXPIRED")
            || (isWaiting
                && (error instanceof LeaseLostException
                    || error instanceof UnavailableException)))) {
      scheduler.after(Clock.backoff(restarts++), this::start);
    } else {
      fail(error);
    }
  }

  private void confirm(Row reply, long sentAt) {
    Hold.Grant grant = Hold.Grant.of(reply);
    hold = new Hold(state, route.shard, session, names, terms, grant);
    // A replayed lease may have ended, and after a wait little of a lease is provably left.
    boolean isOld =
        Clock.now() - sentAt > (reply.number(AcquireReply.DEADLINE) - grant.since()) * Clock.MS / 3;
    Hold granted = hold;
    if (session != null && grant.ttlMs() > session.ttlMs) {
      session.lengthen(grant.ttlMs(), Clock.NEVER, (r, error) -> renew(granted, error));
    } else if (reply.isReplay() || isOld) {
      renew(granted, null);
    } else {
      hold.extend(reply.clusterTime(), reply.number(AcquireReply.DEADLINE), sentAt);
      adopt(null);
    }
  }

  private void renew(Hold granted, HoldfastException earlier) {
    if (hold != granted) {
      return;
    } else if (earlier != null) {
      adopt(earlier);
      return;
    }
    route.shard.ask(
        Wire.renew(granted.grant.id(), 0, null, 0),
        (renewal, reply, error) -> {
          if (hold != granted) {
            return;
          } else if (error instanceof UnavailableException && !route.shard.isEnded()) {
            scheduler.after(0, () -> renew(granted, null));
            return;
          } else if (error == null) {
            granted.extend(reply.clusterTime(), reply.number(RenewReply.DEADLINE), renewal.sentAt);
          }
          adopt(error);
        });
  }

  private void adopt(HoldfastException failure) {
    HoldfastException error = failure;
    if (error == null && (Clock.now() >= hold.deadline || (session != null && !session.isOpen()))) {
      error = HoldfastException.of("LEASE_EXPIRED", "it ended before it could be used", false);
    }
    if (error != null) {
      giveBack();
      leaveSession();
      onFailure(error);
      return;
    }
    route.shard.hasGranted = true;
    state.add(hold, terms.ttlMs == 0);
    if (session != null) {
      session.add(hold);
    }
    end(Activity.Kind.ACQUIRED, null);
  }

  private void giveBack() {
    if (hold != null) {
      Release.send(state, route.shard, session, hold.grant.id(), Release.Kind.UNUSED, (r, e) -> {});
      hold = null;
    }
  }

  void tick(long now) {
    Shard shard = route.shard;
    boolean isQueued = attempt != null && attempt.isQueued && call.connection != null;
    // An outage stops the cluster's time, so the cluster may end even a limited wait late.
    if (isQueued && now >= waitUntil + (waitMs == Schema.WAIT_UNLIMITED_MS ? 0 : Clock.SECOND)) {
      fail(
          HoldfastException.of(
              "WAIT_TIMEOUT", "the lock was still taken when the wait ended", false));
    } else if (now >= giveUpAt) {
      fail(presentFailure());
    } else if (isQueued) {
      stalledSince = Clock.NEVER;
    } else {
      stalledSince = Math.min(stalledSince, Clock.now());
      HoldfastException failure = shard.finalFailure(call, stalledSince, now);
      if (failure != null) {
        fail(failure);
      } else {
        shard.outages.onStalled(stalledSince, now, this::presentFailure);
      }
    }
  }

  private HoldfastException presentFailure() {
    Shard shard = route.shard;
    boolean isMoving =
        shard.leader != null && call == null && lastError instanceof UnavailableException;
    return isMoving ? lastError : shard.failure(call);
  }

  /** Is called without the mutex. It retries on a full heap, or a grant would have no holder. */
  void abortFromCaller() {
    while (true) {
      try {
        scheduler.run(this::abort);
        return;
      } catch (VirtualMachineError noHeap) {
        LockSupport.parkNanos(100 * Clock.MS);
      }
    }
  }

  /** The caller has left. It may be just too late to stop the grant. */
  void abort() {
    cancel();
    if (hold != null) {
      hold.release(Release.Kind.UNUSED, (reply, error) -> {});
    }
  }

  /** Does nothing once it has a result. */
  void cancel() {
    if (!isOver) {
      fail(HoldfastException.of("CANCELLED", "the caller has left", false));
    }
  }

  void fail(HoldfastException error) {
    scheduler.assertLocked();
    if (!isOver) {
      isOver = true;
      endRequest(false);
      giveBack();
      end(Activity.Kind.ACQUIRE_FAILED, error.about(names.get(0)));
    }
  }

  private void end(Activity.Kind kind, HoldfastException error) {
    isOver = true;
    leaveSession();
    state.remove(this);
    scheduler.callbacks.report(kind, names.get(0), began, error);
    listener.onEnd(hold, error);
  }
}
