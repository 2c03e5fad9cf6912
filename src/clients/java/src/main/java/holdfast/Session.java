package holdfast;

import holdfast.Schema.HolderRow;
import holdfast.Schema.LeaseRow;
import holdfast.Schema.SessionAttachReply;
import holdfast.Schema.SessionLeasesReply;
import holdfast.Schema.SessionOpenReply;
import holdfast.Schema.SessionRenewReply;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** A session in one shard. One renewal keeps all its leases and waits alive. */
final class Session {
  /** It closes itself when it was unused for this long, or for three of its TTLs. */
  private static final long IDLE = 30 * Clock.SECOND;

  final Sequences sequences = new Sequences();
  final Acknowledger acknowledger;
  final Set<Hold> holds = new LinkedHashSet<>();

  /** Leases that have ended here, but that work may still rely on. They are renewed too. */
  final Set<Hold> kept = new LinkedHashSet<>();

  final Set<Acquire> acquires = new LinkedHashSet<>();
  byte[] id;
  Connection attachedTo;
  long firstTtlMs;
  long ttlMs;

  /** The TTL that it has, or is being given. */
  long askedTtlMs;

  long interval = Clock.NEVER;

  /** Its releases and cancels that the cluster has not answered. */
  int chores;

  /** True once it is left to expire, so that nothing renews or closes it. */
  boolean isLeft;

  /** Why renewals fail, for the message of a loss. */
  String fault = "no renewal was answered";

  private final Scheduler scheduler;
  private final Shard shard;
  private final Deque<Acquire> parked = new ArrayDeque<>();
  private byte[] secret;
  private boolean isUnparking;
  private boolean isEnded;
  private long afterToken;
  private Call renewal;
  private Call attachment;
  private Call comparison;
  private int failures;

  /** The newest renewal that succeeded, or else the opening, was sent at this time. */
  private long renewedAt;

  /** No renewal begins before this time. */
  private long pausedUntil;

  private long usedAt = Clock.now();
  private long lookAt = Clock.NEVER;

  Session(Scheduler scheduler, Shard shard, long askedTtlMs) {
    this.scheduler = scheduler;
    this.shard = shard;
    this.askedTtlMs = askedTtlMs;
    acknowledger = new Acknowledger(scheduler, shard, this);
  }

  boolean isOpen() {
    return id != null && !isEnded;
  }

  private boolean isRenewed() {
    return isOpen() && !isLeft;
  }

  /** Stops the renewals, so that it expires with the leases that it keeps. */
  void leave() {
    isLeft = true;
    lookAt = Clock.NEVER;
  }

  boolean hasWaitsBehind() {
    return acquires.stream().anyMatch(acquire -> acquire.isBehind);
  }

  void open(String label) {
    Object[] operation = Wire.openSession(RequestIds.next(), askedTtlMs, label);
    renewal = new Call(operation, Call.Kind.WRITE, this::onOpened);
    shard.send(renewal);
  }

  private void onOpened(Row reply, HoldfastException error) {
    Call opening = renewal;
    renewal = null;
    if (error != null) {
      List<Acquire> waiting = List.copyOf(parked);
      boolean hasStandIn = shard.sessions.onRefused(this);
      isEnded = true;
      shard.sessions.remove(this);
      waiting.forEach(acquire -> acquire.onSession(this, hasStandIn ? null : error));
      return;
    }
    id = reply.bytes(SessionOpenReply.SESSION);
    secret = reply.bytes(SessionOpenReply.SECRET);
    firstTtlMs = reply.number(SessionOpenReply.TTL_MS);
    ttlMs = firstTtlMs;
    askedTtlMs = firstTtlMs;
    renewedAt = opening.firstSentAt;
    attachedTo = reply.isReplay() ? null : opening.answeredBy;
    lookBy(0);
    unpark();
  }

  /** Returns true if an acquire may take a sequence now. Otherwise it is told when to try again. */
  boolean enter(Acquire acquire, boolean wasParked) {
    scheduler.assertLocked();
    if (isEnded) {
      scheduler.after(Clock.backoff(0), () -> acquire.onSession(null, null));
      return false;
    } else if (id == null || !sequences.hasCapacity() || (!wasParked && !parked.isEmpty())) {
      parked.add(acquire);
      return false;
    }
    usedAt = Clock.NEVER; // The next tick counts as its last use.
    acquires.add(acquire);
    return true;
  }

  void onWindowChanged() {
    if (sequences.isBacklogged()) {
      acknowledger.send(0);
    }
    unpark();
  }

  private void unpark() {
    if (isUnparking) {
      return;
    }
    isUnparking = true;
    try {
      while (!parked.isEmpty() && (isEnded || sequences.hasCapacity())) {
        parked.poll().onSession(this, null);
      }
    } finally {
      isUnparking = false;
    }
  }

  void attach() {
    if (shard.has(attachment)) {
      shard.dispatch(attachment);
      return;
    }
    attachment =
        new Call(
            Wire.attach(id, secret),
            Call.Kind.READ,
            (sent, reply, error) -> {
              if (error != null || reply.flag(SessionAttachReply.ENDED)) {
                end(error != null ? error.getMessage() : "its session has ended");
              } else {
                attachedTo = sent.answeredBy;
                shard.dispatchAll();
              }
            });
    shard.send(attachment);
  }

  void add(Hold hold) {
    scheduler.assertLocked();
    holds.add(hold);
    lookBy(Math.min(hold.deadline, hold.renewedAt + hold.ttlMs * Clock.MS / 3));
  }

  /** A new leader may have come after a long outage, so a renewal must not wait for its turn. */
  void renewSoon() {
    if (isRenewed() && !shard.has(renewal)) {
      renew();
    }
  }

  private void lookBy(long at) {
    if (!isLeft) {
      lookAt = Math.min(lookAt, at);
      scheduler.tickBy(at);
    }
  }

  void tick(long now) {
    boolean isInUse = !holds.isEmpty() || !kept.isEmpty() || !acquires.isEmpty() || chores > 0;
    parked.removeIf(Acquire::isOver);
    usedAt = isInUse || !parked.isEmpty() ? now : Math.min(usedAt, now);
    if (!isLeft && now - usedAt > (id == null ? 0 : Math.min(IDLE, 3 * ttlMs * Clock.MS))) {
      close(() -> {});
    } else if (isRenewed() && now >= lookAt) {
      lookAt = look(now);
    }
    scheduler.tickBy(lookAt);
  }

  /** Loses the leases that are overdue, starts a renewal if one is due, and says when to return. */
  private long look(long now) {
    interval = ttlMs * Clock.MS / 3;
    long due = renewedAt + interval;
    long next = Clock.NEVER;
    for (Hold hold : renewedHolds()) {
      boolean isHeld = hold.review(now);
      if (isHeld || kept.contains(hold)) {
        long own = hold.ttlMs * Clock.MS / 3;
        interval = Math.min(interval, own);
        due = Math.min(due, hold.renewedAt + own);
      }
      next = isHeld ? Math.min(next, hold.deadline) : next;
    }
    if (now >= Math.max(due, pausedUntil)) {
      renew();
    }
    return Math.min(next, Math.max(due, pausedUntil));
  }

  private List<Hold> renewedHolds() {
    List<Hold> all = new ArrayList<>(holds);
    all.addAll(kept);
    return all;
  }

  /** An earlier renewal that is under way goes on, because a late answer still counts. */
  private void renew() {
    long began = Clock.now();
    pausedUntil = began + Math.min(interval, ttlMs * Clock.MS / 3);
    if (shard.has(renewal)) {
      onRenewalFailed(shard.failure(null), began);
      if (renewal.connection == null) {
        shard.dispatch(renewal);
        return; // It is sent as soon as there is a leader.
      }
    }
    renewal =
        renew(
            0,
            began + ttlMs * Clock.MS,
            (reply, error) -> {
              renewal = null;
              if (error == null) {
                scheduler.callbacks.report(Activity.Kind.RENEWED, "", began, null);
                compare();
                // The results of a burst must not fill a quota while the session is idle.
                acknowledger.send(1);
              } else if (!isEnded) {
                onRenewalFailed(error, began);
                pausedUntil = Math.min(pausedUntil, Clock.now() + Clock.backoff(failures));
                lookBy(pausedUntil);
              }
            });
  }

  private void onRenewalFailed(HoldfastException error, long began) {
    fault = error.getMessage();
    scheduler.callbacks.report(Activity.Kind.RENEWAL_FAILED, "", began, error);
    if (failures++ == 0 && !holds.isEmpty()) {
      scheduler.callbacks.warn("a renewal failed, and is repeated: " + fault, null);
    }
  }

  /** Raises the TTL, because no lease outlives its session. A refusal is no failure. */
  void lengthen(long wantedMs, long deadline, Call.Listener listener) {
    askedTtlMs = Math.max(askedTtlMs, wantedMs);
    renew(
        askedTtlMs,
        deadline,
        (reply, error) -> {
          boolean isRefused = error != null && error.is("BAD_REQUEST");
          askedTtlMs = isRefused ? ttlMs : askedTtlMs;
          listener.onEnd(reply, isRefused ? null : error);
        });
  }

  private Call renew(long newTtlMs, long deadline, Call.Listener listener) {
    Call call =
        new Call(
            Wire.renewSession(id, newTtlMs),
            Call.Kind.WRITE,
            (sent, reply, error) -> {
              if (error == null) {
                onRenewed(reply, sent.sentAt);
              } else if (error.is("SESSION_EXPIRED")) {
                end("its session has ended");
              }
              listener.onEnd(reply, error);
            });
    call.session = this;
    call.deadline = deadline;
    shard.send(call);
    return call;
  }

  private void onRenewed(Row reply, long sentAt) {
    ttlMs = reply.number(SessionRenewReply.TTL_MS);
    failures = 0;
    fault = "no renewal was answered";
    renewedAt = Math.max(renewedAt, sentAt);
    pausedUntil = 0;
    for (Hold hold : renewedHolds()) {
      hold.onSessionRenewed(reply.clusterTime(), reply.number(SessionRenewReply.DEADLINE), sentAt);
    }
    lookBy(0);
  }

  /** Reads a page of the leases, because a renewal does not report a forced release. */
  private void compare() {
    if (shard.has(comparison) || holds.isEmpty()) {
      return;
    }
    Map<Long, Hold> unseen = new HashMap<>();
    holds.stream()
        .filter(hold -> hold.grant.token() > afterToken)
        .forEach(h -> unseen.put(h.grant.token(), h));
    comparison =
        shard.ask(
            Wire.sessionLeases(id, secret, afterToken),
            Call.Kind.READ,
            (page, error) -> {
              if (error != null) {
                return;
              }
              afterToken = page.number(SessionLeasesReply.NEXT_TOKEN);
              for (Row lease : page.row(SessionLeasesReply.LEASES).rows()) {
                unseen.remove(lease.row(LeaseRow.HOLDER).number(HolderRow.FENCING_TOKEN));
              }
              for (Hold hold : unseen.values()) {
                if (afterToken == 0 || hold.grant.token() <= afterToken) {
                  hold.renew(0, null, (reply, failure) -> {});
                }
              }
            });
  }

  /** The cluster no longer has the session, or this client cannot use it. */
  void end(String reason) {
    scheduler.assertLocked();
    if (!isEnded) {
      isEnded = true;
      shard.sessions.remove(this);
      List.copyOf(holds).forEach(hold -> hold.lose("SESSION_EXPIRED", reason));
    }
    shard.failCallsOf(this, HoldfastException.of("SESSION_EXPIRED", reason, false));
    unpark();
  }

  /** Frees whatever the session still has in the cluster, whose leases must have ended here. */
  void close(Runnable onClosed) {
    if (!holds.isEmpty() || !kept.isEmpty()) {
      throw new IllegalStateException("a lease and its work end before the cluster frees its lock");
    }
    end("the session was closed");
    if (id == null) {
      shard.abandon(renewal);
      onClosed.run();
      return;
    }
    // A release that is still under way may be owed its lock delay.
    Object[] operation = Wire.closeSession(id, chores > 0);
    Call call = new Call(operation, Call.Kind.WRITE, (reply, error) -> onClosed.run());
    call.session = this;
    call.deadline = Clock.now() + scheduler.timeout;
    shard.send(call);
  }
}
