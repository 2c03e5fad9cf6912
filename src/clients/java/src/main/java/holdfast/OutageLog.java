package holdfast;

import java.util.HashSet;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Warns while calls wait for a shard that does not serve them. However many calls wait, each kind
 * of cause is logged once a minute.
 */
final class OutageLog {
  static final long REPEAT = 60 * Clock.SECOND;

  private final Scheduler scheduler;
  private final Shard shard;
  private final long patience;
  private final Set<String> loggedKinds = new HashSet<>();
  private long repeatAt;
  private long lookAt;
  private boolean hasReconnected;

  OutageLog(Scheduler scheduler, Shard shard) {
    this.scheduler = scheduler;
    this.shard = shard;
    patience = Math.min(scheduler.timeout, 10 * Clock.SECOND);
  }

  void onLeader() {
    hasReconnected = true;
  }

  /** A call has made no progress from {@code since} until {@code now}, and goes on waiting. */
  void onStalled(long since, long now, Supplier<HoldfastException> cause) {
    if (now - since < patience || now < lookAt) {
      return;
    }
    boolean isNewOutage = hasReconnected && since > lookAt - Clock.SECOND;
    if (now >= repeatAt || isNewOutage) {
      loggedKinds.clear();
      repeatAt = now + REPEAT;
    }
    hasReconnected = false;
    lookAt = now + Clock.SECOND;
    HoldfastException error = cause.get();
    if (loggedKinds.add(shard.leader == null ? shard.search.kindOfFailure() : error.code())) {
      String message = "still waiting for the cluster after %d s: %s";
      scheduler.callbacks.warn(
          message.formatted((now - since) / Clock.SECOND, error.getMessage()), null);
    }
  }
}
