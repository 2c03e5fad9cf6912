package holdfast;

import holdfast.LockOptions.Terms;
import holdfast.Schema.AcquireReply;
import holdfast.Schema.RenewReply;
import java.lang.ref.Reference;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.function.Consumer;

/**
 * A lease that this client owns, from its confirmed grant to its end.
 *
 * <p>Invariants:
 *
 * <ul>
 *   <li>While it counts as held, the cluster has not let it expire.
 *   <li>It ends once, and no renewal revives it.
 *   <li>It has ended here before anything is sent that frees its lock.
 *   <li>If a close ends it, it stays kept: nothing frees its lock before the program has released
 *       it, its work has returned, or a TTL has passed.
 *   <li>If a loss interrupts its work, or that work may go on unseen, it runs out: the client frees
 *       its lock only after a TTL.
 * </ul>
 *
 * <p>For the first, a deadline counts from when its request was sent, and is compared with the
 * clock whenever the state is read. For example, a renewal for 30 s is sent at 10 s, and its reply
 * arrives at 25 s. The cluster may have applied it at 10 s, so the lease is safe until just before
 * 40 s, and not until 55 s.
 */
final class Hold {
  /** What the reply to an acquire says. */
  @SuppressWarnings("ArrayRecordComponent") // Grants are never compared.
  record Grant(
      byte[] id, long token, long ttlMs, long maxHoldMs, long since, boolean isBestEffort) {
    static Grant of(Row reply) {
      return new Grant(
          reply.bytes(AcquireReply.LEASE),
          reply.number(AcquireReply.TOKEN),
          reply.number(AcquireReply.TTL_MS),
          reply.number(AcquireReply.HOLD_MS_MAX),
          reply.clusterTime(),
          reply.number(AcquireReply.BEST_EFFORT) != 0);
    }
  }

  final ClientState state;
  final List<String> names;
  final int permits;
  final int capacity;
  final Grant grant;
  long ttlMs;
  long renewedAt;
  volatile long deadline;

  /** A downgrade sets SHARED before it is sent, so this is never stronger than in the cluster. */
  volatile Mode mode;

  /** The thread that works under it, if the client knows one. */
  volatile Thread worker;

  /** The lease that {@code acquireAsync} has handed over, until it is collected, or else null. */
  volatile Reference<Lease> delivered;

  /** True from the grant to the release, if the client runs the work or a thread has locked it. */
  boolean isAtWork;

  /** When the work returned an unfinished future. NEVER once the client has warned of that. */
  private long returnedAt = Clock.NEVER;

  /** True if it was lost only because its work may go on unseen. */
  volatile boolean isAbandoned;

  /** The work that a loss interrupts, or null. */
  LockedWork interruptible;

  /** Why its work must stop although the lease is still held, or null. */
  String stopReason;

  private final Shard shard;

  /** Null if nothing renews the lease. */
  private final Session session;

  final long heldSince = Clock.now();
  private final Queue<Consumer<LeaseLostException>> listeners = new ArrayDeque<>(0);
  private volatile boolean isEnded;
  private volatile LeaseLostException loss;
  private long lostAt;
  private boolean isInterruptDue;
  private boolean isReleaseSent;
  private boolean isLetGo;
  private boolean isKept;

  /** When the client releases this lost lease, which its session would otherwise keep renewing. */
  private volatile long keptUntil = Clock.NEVER;

  private long metadataOrder;

  /** A renewal that was not answered can still set its TTL at any later time. */
  private long lostTtlMs = Long.MAX_VALUE;

  Hold(
      ClientState state,
      Shard shard,
      Session session,
      List<String> names,
      Terms terms,
      Grant grant) {
    this.state = state;
    this.shard = shard;
    this.session = session;
    this.names = names;
    mode = terms.mode;
    permits = terms.permits;
    capacity = terms.capacity;
    this.grant = grant;
    ttlMs = grant.ttlMs();
  }

  boolean isRenewed() {
    return session != null;
  }

  /** Needs no mutex. */
  boolean isHeld() {
    long safeUntil = deadline;
    if (Clock.now() < safeUntil) {
      return !isEnded;
    }
    return !isEnded && state.scheduler.get(() -> review(Clock.now()));
  }

  /** Null unless it was lost. Needs no mutex. */
  LeaseLostException loss() {
    LeaseLostException known = loss;
    return known == null ? null : new LeaseLostException(known.code(), known.getMessage());
  }

  /** Returns whether it is still held. */
  boolean review(long now) {
    state.scheduler.assertLocked();
    if (!isEnded && now >= deadline) {
      boolean isAtMost = grant.maxHoldMs() > 0 && now >= holdEnd();
      String fault = session == null ? "its time is up" : session.fault;
      lose("LEASE_EXPIRED", isAtMost ? "it has reached its maximum hold" : fault);
    }
    return !isEnded;
  }

  /** This is only good enough to choose a message. */
  private long holdEnd() {
    return heldSince + grant.maxHoldMs() * Clock.MS * 9 / 10;
  }

  /** Takes the times of a reply whose request was sent at {@code sentAt}. */
  void extend(long clusterTime, long expiresAt, long sentAt) {
    state.scheduler.assertLocked();
    long end = expiresAt;
    if (grant.maxHoldMs() > 0) {
      end = Math.min(end, grant.since() + grant.maxHoldMs());
    }
    renewedAt = Math.max(renewedAt, sentAt);
    deadline = Math.max(deadline, Clock.safeDeadline(sentAt, end - clusterTime));
  }

  void onSessionRenewed(long clusterTime, long sessionDeadline, long sentAt) {
    if (review(Clock.now()) || isKept) {
      extend(clusterTime, Math.min(sessionDeadline, clusterTime + ttlMs), sentAt);
    }
  }

  /** Renews this lease alone. 0 and null leave the TTL and the metadata unchanged. */
  void renew(long newTtlMs, String metadata, Call.Listener listener) {
    if (!review(Clock.now())) {
      listener.onEnd(null, HoldfastException.of("STALE_LEASE", "the lease has ended", false));
      return;
    } else if (newTtlMs > 0 && session != null) {
      // From now on, a renewal of the session may find either TTL.
      ttlMs = Math.min(ttlMs, newTtlMs);
      session.add(this);
      if (newTtlMs > session.ttlMs) {
        session.lengthen(newTtlMs, Clock.now() + state.scheduler.timeout, (reply, error) -> {});
      }
    }
    sendRenewal(newTtlMs, metadata, metadata == null ? 0 : ++metadataOrder, listener);
  }

  /** The order keeps a late copy of the request from undoing a later change of the metadata. */
  private void sendRenewal(long newTtlMs, String metadata, long order, Call.Listener listener) {
    shard.ask(
        Wire.renew(grant.id(), newTtlMs, metadata, order),
        (call, reply, error) -> {
          if (order > 0
              && error != null
              && (error.is("BAD_REQUEST") || error.is("UNSUPPORTED_VERSION"))) {
            // A cluster below level 13 knows no order.
            sendRenewal(newTtlMs, metadata, 0, listener);
            return;
          }
          if (newTtlMs > 0 && call.hasLostAttempt) {
            lostTtlMs = Math.min(lostTtlMs, newTtlMs);
          }
          if (error == null && review(Clock.now())) {
            ttlMs = newTtlMs > 0 ? Math.min(lostTtlMs, reply.number(RenewReply.TTL_MS)) : ttlMs;
            extend(reply.clusterTime(), reply.number(RenewReply.DEADLINE), call.sentAt);
          } else if (error != null && error.is("STALE_LEASE")) {
            onStale(error);
          }
          listener.onEnd(reply, error);
        });
  }

  /**
   * Makes the lease shared. The listener hears of the first answer or timeout. The request is
   * repeated while the lease is held, because other readers wait for it.
   */
  void downgrade(Call.Listener listener) {
    if (mode != Mode.EXCLUSIVE) {
      throw new IllegalStateException("only an exclusive lease is downgraded");
    }
    mode = Mode.SHARED;
    sendDowngrade(Wire.downgrade(RequestIds.next(), grant.id(), grant.token()), listener);
  }

  private void sendDowngrade(Object[] operation, Call.Listener listener) {
    if (!review(Clock.now())) {
      listener.onEnd(null, null);
      return;
    }
    shard.ask(
        operation,
        Call.Kind.WRITE,
        (reply, error) -> {
          if (error != null && error.is("STALE_LEASE")) {
            onStale(error);
          } else if (error != null && !shard.isEnded()) {
            state.scheduler.after(Clock.SECOND, () -> sendDowngrade(operation, (r, e) -> {}));
          }
          listener.onEnd(reply, error);
        });
  }

  private void onStale(HoldfastException refusal) {
    isReleaseSent = true;
    lose(refusal.code(), "the cluster has ended it: " + refusal.leaseEnd());
  }

  /** The lease can no longer be relied on. */
  void lose(String code, String reason) {
    state.scheduler.assertLocked();
    if (isEnded) {
      return;
    } else if (interruptible != null && session.isOpen() && !isReleaseSent) {
      keepLock();
      runOut();
    }
    endAsLost(code, reason, interruptible != null);
  }

  private void endAsLost(String code, String reason, boolean interrupts) {
    LeaseLostException found = lossOf(code, reason);
    state.untold.add(this);
    loss = found;
    lostAt = Clock.now();
    isInterruptDue = interrupts;
    end(Activity.Kind.LOST);
    tell();
  }

  /** Announces the loss. If the heap is full, the next tick goes on where this has stopped. */
  void tell() {
    Callbacks callbacks = state.scheduler.callbacks;
    if (isInterruptDue) {
      interruptWork();
      isInterruptDue = false;
    }
    while (!listeners.isEmpty()) {
      Consumer<LeaseLostException> listener = listeners.peek();
      LeaseLostException own = loss();
      callbacks.announceLoss(() -> listener.accept(own));
      listeners.remove();
    }
    state.untold.remove(this);
    if (session != null) {
      callbacks.warn(loss.getMessage(), null);
      releaseLost();
    }
  }

  /** Is called in the step of the grant, so that no close comes between the grant and the work. */
  void beginWork(Thread thread) {
    state.scheduler.assertLocked();
    isAtWork = true;
    worker = thread;
  }

  /** The work has returned an unfinished future, so a loss has no thread to interrupt. */
  void onFutureReturned() {
    state.scheduler.assertLocked();
    interruptible = null;
    worker = null;
    returnedAt = Clock.now();
    if (stopReason != null) {
      keep("SHUTTING_DOWN", stopReason);
    }
  }

  /** The client will not see the end of the work. Returns whether the lease is still held. */
  boolean endWork() {
    state.scheduler.assertLocked();
    isAtWork = false;
    state.closing.signal();
    return !isEnded;
  }

  /** Tells the holder that the lease is lost, but keeps the lock. It interrupts only a leader. */
  void keep(String code, String reason) {
    if (review(Clock.now())) {
      keepLock();
      endAsLost(code, reason, interruptible != null && interruptible.stopsAtClose());
    }
  }

  private void keepLock() {
    session.kept.add(this);
    state.kept.add(this);
    isKept = true;
  }

  private void runOut() {
    keptUntil = Math.min(keptUntil, Clock.now() + ttlMs * Clock.MS);
  }

  /** Whether the lock stays taken for a TTL, even if the program releases it. Needs no mutex. */
  boolean isRunningOut() {
    return keptUntil != Clock.NEVER;
  }

  /** Keeps the lock for a TTL, since the work may still run. Returns an earlier loss, or null. */
  LeaseLostException letExpire(String cause) {
    interruptible = null;
    isAbandoned |= review(Clock.now());
    LeaseLostException earlier = loss();
    keep("LEASE_EXPIRED", cause + "; that work may still run, so the lock stays taken for one TTL");
    runOut();
    endWork();
    return earlier;
  }

  /** A close no longer renews this kept lease, which is a real loss for its work. */
  void onRenewalsEnded() {
    if (interruptible != null && !interruptible.stopsAtClose() && !isRunningOut()) {
      runOut();
      interruptWork();
    }
  }

  /** Is called for each kept lease from time to time. */
  void reviewKept(long now) {
    if (now >= keptUntil) {
      release(Release.Kind.UNFINISHED, (reply, error) -> {});
    }
  }

  /** A collected lease is no reason for a release: {@code thenRun(service::start)} drops it too. */
  void warnIfDropped() {
    if (delivered != null && delivered.refersTo(null)) {
      delivered = null;
      String message =
          "the program has dropped its lease on \"%s\", which is renewed until the client is closed";
      state.scheduler.callbacks.warn(message.formatted(names.get(0)), null);
    }
  }

  /** A returned future that itself needs the lock never ends, and the client cannot see that. */
  void warnIfFutureLasts(long now) {
    if (returnedAt != Clock.NEVER && now - returnedAt >= ttlMs * Clock.MS) {
      returnedAt = Clock.NEVER;
      String message =
          "\"%s\" is still held for the future that its work has returned;"
              + " if that future must not hold the lock, wrap it, as in Optional.of(future)";
      state.scheduler.callbacks.warn(message.formatted(names.get(0)), null);
    }
  }

  /** Tells the work to stop, now or when it starts. The lock stays until the work ends. */
  void stopWork(String reason) {
    if (stopReason == null && !isEnded) {
      stopReason = reason;
      if (worker == null) {
        keep("SHUTTING_DOWN", reason);
      } else {
        interruptWork();
      }
    }
  }

  private void interruptWork() {
    if (interruptible != null) {
      state.scheduler.callbacks.interrupt(interruptible::interrupt);
    }
  }

  /**
   * An interrupt from this time on may have come with the loss. The work has outlived earlier ones.
   * A loss that only the release has found may be as old as a TTL.
   */
  long inDoubtSince() {
    return Math.max(heldSince, lostAt != 0 ? lostAt - Clock.SECOND : renewedAt - ttlMs * Clock.MS);
  }

  private void releaseLost() {
    if (!isKept) {
      // Nothing renews a session that has ended here, so its leases expire if they still live.
      isReleaseSent |= session != null && !session.isOpen();
      send(Release.Kind.UNFINISHED, (reply, error) -> {});
    }
  }

  /** Returns false if it has ended already. */
  boolean listen(Consumer<LeaseLostException> listener) {
    return review(Clock.now()) && listeners.add(listener);
  }

  /** Returns true for the program's first release, which is the one that reports a loss. */
  boolean letGo() {
    state.scheduler.assertLocked();
    boolean isFirst = !isLetGo;
    isLetGo = true;
    return isFirst;
  }

  /** Ends it here at once, and in the cluster later. If the client is closed first, it expires. */
  void releaseAfter(long delay) {
    if (review(Clock.now())) {
      end(Activity.Kind.RELEASED);
    }
    state.scheduler.after(delay, () -> release(Release.Kind.FINISHED, (reply, error) -> {}));
  }

  /** Only the first call sends anything. */
  void release(Release.Kind kind, Call.Listener listener) {
    if (review(Clock.now())) {
      listeners.clear();
      end(Activity.Kind.RELEASED);
    }
    isAtWork = false;
    if (isKept) {
      releaseKept(kind == Release.Kind.UNUSED ? kind : Release.Kind.UNFINISHED, listener);
    } else {
      send(kind, listener);
    }
  }

  /** Its work hears of the loss in any case, and a lease that is not released here expires. */
  private void releaseKept(Release.Kind kind, Call.Listener listener) {
    isKept = false;
    session.kept.remove(this);
    state.kept.remove(this);
    state.closing.signal();
    if (state.closing.hasLeft()) {
      isReleaseSent = true;
      state.closing.late.release(shard, grant.id(), kind, () -> listener.onEnd(null, null));
    } else {
      send(kind, (reply, error) -> listener.onEnd(null, null));
    }
  }

  private void send(Release.Kind kind, Call.Listener listener) {
    if (isKept) {
      throw new IllegalStateException("nothing frees a lock that is kept for its work");
    } else if (isReleaseSent) {
      listener.onEnd(null, null);
    } else {
      isReleaseSent = true;
      Release.send(state, shard, session, grant.id(), kind, (r, e) -> listener.onEnd(r, judge(e)));
    }
  }

  /** An expiry came after the safe deadline, and so after a release that began before that. */
  private HoldfastException judge(HoldfastException refusal) {
    if (refusal == null || !refusal.is("STALE_LEASE")) {
      return refusal;
    } else if (loss == null && !refusal.leaseEnd().matches("expired|session_expired|max_hold")) {
      loss = lossOf(refusal.code(), "the cluster has ended it: " + refusal.leaseEnd());
    }
    return null;
  }

  private LeaseLostException lossOf(String code, String reason) {
    String message = code + ": the lease on \"" + names.get(0) + "\" was lost: " + reason;
    return new LeaseLostException(code, message);
  }

  private void end(Activity.Kind kind) {
    if (isEnded) {
      throw new IllegalStateException("a lease ends once");
    }
    isEnded = true;
    if (session != null) {
      session.holds.remove(this);
    }
    state.remove(this);
    state.scheduler.callbacks.report(kind, names.get(0), heldSince, loss());
  }
}
