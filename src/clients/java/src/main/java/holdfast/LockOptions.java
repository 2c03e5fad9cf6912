package holdfast;

import static holdfast.HoldfastException.badRequest;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.function.Consumer;

/**
 * The options of an acquire. They are immutable, so keep them in a constant:
 *
 * <pre>{@code
 * static final LockOptions BRIEF = LockOptions.defaults().withWait(Duration.ofSeconds(5));
 * }</pre>
 *
 * <p>A value outside its range throws a {@link HoldfastException} with the code BAD_REQUEST.
 */
public final class LockOptions {
  /** As a wait, this also waits for a cluster that is down when the call starts. */
  public static final Duration FOREVER = ChronoUnit.FOREVER.getDuration();

  private static final LockOptions DEFAULTS = new LockOptions(new Terms());

  /** It is not changed once its options exist. 0 and null leave the choice to the cluster. */
  static final class Terms implements Cloneable {
    long ttlMs;
    long wait = Clock.NEVER;
    boolean hasWait;
    Mode mode = Mode.EXCLUSIVE;
    int permits;
    int capacity;
    String metadata;
    String owner;
    long minHoldMs;
    long maxHoldMs;
    long lockDelayMs;
    boolean hasLockDelay;
    boolean interruptsOnLoss = true;
    boolean hasInterruptOnLoss;
    boolean isWithinTransaction;

    @Override
    protected Terms clone() {
      try {
        return (Terms) super.clone();
      } catch (CloneNotSupportedException e) {
        throw new AssertionError(e);
      }
    }
  }

  final Terms terms;

  private LockOptions(Terms terms) {
    this.terms = terms;
  }

  /** {@return an exclusive lock with the cluster's TTL, and a wait without a limit} */
  public static LockOptions defaults() {
    return DEFAULTS;
  }

  /**
   * {@return options with another TTL}
   *
   * @param ttl how long the lease outlives its last renewal; normally 30 s, and at least 1 s unless
   *     the cluster allows less
   */
  public LockOptions withTtl(Duration ttl) {
    return with(t -> t.ttlMs = Checks.ms("the TTL", ttl, Duration.ofMillis(100), Checks.DAY));
  }

  /**
   * {@return options with a limited wait}
   *
   * @param wait the time in the lock's queue: zero to try once, any length, or {@link #FOREVER}
   */
  public LockOptions withWait(Duration wait) {
    return with(
        t -> {
          t.wait = Checks.nanos("the wait", wait);
          t.hasWait = true;
        });
  }

  /** {@return options that hold the lock together with other readers} */
  public LockOptions withShared() {
    return with(t -> t.mode = Mode.SHARED);
  }

  /**
   * {@return options that use the lock as a semaphore}
   *
   * @param permits how many permits to take
   * @param capacity how many the semaphore has; the least number of all its holders counts
   */
  public LockOptions withPermits(int permits, int capacity) {
    if (permits < 1 || permits > capacity || capacity > 1_000_000) {
      throw badRequest(
          permits + " of " + capacity + " permits; give 1 <= permits <= capacity <= 1000000");
    }
    return with(
        t -> {
          t.mode = t.mode == Mode.SHARED ? Mode.SHARED : Mode.SEMAPHORE;
          t.permits = permits;
          t.capacity = capacity;
        });
  }

  /**
   * {@return options with metadata}
   *
   * @param metadata up to 1,024 bytes of text that readers of the lock see
   */
  public LockOptions withMetadata(String metadata) {
    return with(t -> t.metadata = Checks.text("the metadata", metadata, 1_024));
  }

  /**
   * {@return options that enable deadlock detection between clients}
   *
   * @param owner the name of the sequential task that acquires
   */
  public LockOptions withOwner(String owner) {
    return with(t -> t.owner = Checks.label("the owner", owner, 128));
  }

  /**
   * {@return options with a minimum hold}
   *
   * @param hold how long after the grant the lock stays taken, even if it is released earlier
   */
  public LockOptions withMinHold(Duration hold) {
    return with(t -> t.minHoldMs = Checks.ms("the minimum hold", hold, Duration.ZERO, Checks.DAY));
  }

  /**
   * {@return options with a maximum hold}
   *
   * @param hold how long after the grant the lease ends, whatever its renewals
   */
  public LockOptions withMaxHold(Duration hold) {
    Duration most = Duration.ofMillis(0xffff_ffffL);
    return with(t -> t.maxHoldMs = Checks.ms("the maximum hold", hold, Duration.ofMillis(1), most));
  }

  /**
   * {@return options with a lock delay}
   *
   * @param delay how long the lock stays unavailable after the lease is lost
   */
  public LockOptions withLockDelay(Duration delay) {
    return with(
        t -> {
          t.lockDelayMs = Checks.ms("the lock delay", delay, Duration.ZERO, Checks.DAY);
          t.hasLockDelay = true;
        });
  }

  /**
   * {@return options with which a loss does not interrupt the work of {@code withLock}} Use them if
   * an interrupt would do harm, such as closing a shared {@code FileChannel}, and use a guard.
   */
  public LockOptions withoutInterruptOnLoss() {
    return interrupting(false);
  }

  /** {@return options with which a loss interrupts the work of {@code withLock}, as by default} */
  public LockOptions withInterruptOnLoss() {
    return interrupting(true);
  }

  private LockOptions interrupting(boolean interrupts) {
    return with(
        t -> {
          t.interruptsOnLoss = interrupts;
          t.hasInterruptOnLoss = true;
        });
  }

  /**
   * {@return options that allow the acquire inside a Spring transaction} The release then comes
   * before the commit. Use them only if the lock does not protect that transaction's data, or if
   * the transaction calls the guard.
   */
  public LockOptions withinTransaction() {
    return with(t -> t.isWithinTransaction = true);
  }

  private LockOptions with(Consumer<Terms> change) {
    Terms next = terms.clone();
    change.accept(next);
    if (next.maxHoldMs > 0 && next.minHoldMs > next.maxHoldMs) {
      throw badRequest("the minimum hold must not be longer than the maximum hold");
    } else if (next.capacity > 0 && next.mode == Mode.SHARED) {
      throw badRequest("a semaphore cannot be shared");
    }
    return new LockOptions(next);
  }
}
