package holdfast;

import java.time.Duration;

/**
 * One report to the hook for metrics.
 *
 * @param kind what has happened
 * @param name the full name of the lock, or the first of a set; empty for a renewal
 * @param duration how long the acquire or the renewal took, or for how long the lease was held
 * @param error why the acquire or the renewal failed, or the lease was lost; otherwise null
 */
public record Activity(Kind kind, String name, Duration duration, HoldfastException error) {
  /** Each ACQUIRED is followed by exactly one RELEASED or LOST. */
  public enum Kind {
    /** An acquire has succeeded. */
    ACQUIRED,
    /** An acquire has failed. A busy lock counts as a failure. */
    ACQUIRE_FAILED,
    /** The program has released a lease. */
    RELEASED,
    /** A lease has ended in any other way. */
    LOST,
    /** A session was renewed. */
    RENEWED,
    /** A renewal has failed, and is repeated. The leases are still held. */
    RENEWAL_FAILED
  }
}
