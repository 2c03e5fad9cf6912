package holdfast;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Chooses the session of an acquire in one shard.
 *
 * <p>A dead process's waits live as long as their session, and each would be granted in turn. So a
 * wait that stands behind another claim of this client takes a further session with its own TTL,
 * which ends together with the lease ahead of it. All other acquires share one session.
 */
final class Sessions {
  private static final int FURTHER_MAX = 4;
  private static final long REFUSED_PAUSE = 30 * Clock.SECOND;

  private final Scheduler scheduler;
  private final Shard shard;
  private final String label;
  private final List<Session> further = new ArrayList<>();
  private Session shared;
  private long refusedUntil;

  Sessions(Scheduler scheduler, Shard shard, String label) {
    this.scheduler = scheduler;
    this.shard = shard;
    this.label = label;
  }

  /** The shared session comes last, because its close would grant the waits of the others. */
  List<Session> all() {
    List<Session> all = new ArrayList<>(further);
    if (shared != null) {
      all.add(shared);
    }
    return all;
  }

  /** {@code ttlMs} is 0 if the cluster chooses it. The session may not be open yet. */
  Session choose(long ttlMs, boolean isBehind) {
    if (shared == null) {
      Session opening = new Session(scheduler, shard, 0);
      shared = opening;
      opening.open(label);
      return opening;
    }
    long wantedMs = ttlMs == 0 ? shared.firstTtlMs : ttlMs;
    // A longer TTL would raise that of the shared session, and prolong the waits in it.
    boolean isApart = isBehind || (wantedMs > shared.askedTtlMs && shared.hasWaitsBehind());
    if (!shared.isOpen() || !isApart || wantedMs == shared.askedTtlMs) {
      return shared;
    }
    boolean isMissing = further.stream().noneMatch(each -> each.askedTtlMs == wantedMs);
    if (isMissing && further.size() < FURTHER_MAX && Clock.now() >= refusedUntil) {
      Session opening = new Session(scheduler, shard, wantedMs);
      further.add(opening);
      opening.open(label);
      return opening;
    }
    Comparator<Session> byTtl = Comparator.comparingLong(each -> each.askedTtlMs);
    return further.stream()
        .filter(each -> each.askedTtlMs >= wantedMs)
        .min(byTtl)
        .or(() -> further.stream().max(byTtl))
        .orElse(shared);
  }

  /** Returns whether another session can stand in for the one that the cluster did not open. */
  boolean onRefused(Session session) {
    if (session == shared) {
      return false;
    }
    refusedUntil = Clock.now() + REFUSED_PAUSE;
    return true;
  }

  void remove(Session session) {
    further.remove(session);
    shared = session == shared ? null : shared;
  }

  /** The shortest time between two renewals. */
  long interval() {
    return all().stream().mapToLong(each -> each.interval).min().orElse(Clock.NEVER);
  }

  void tick(long now) {
    all().forEach(session -> session.tick(now));
  }
}
