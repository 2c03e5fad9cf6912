package holdfast;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.RenewableLockRegistry;

/**
 * Gives Spring Integration 7 its locks, for leader election, aggregators and {@code executeLocked}.
 * It needs {@code spring-integration-core} on the class path.
 *
 * <p>The locks are always renewed, and a key takes no memory while nobody holds or awaits it.
 */
public final class HoldfastLockRegistry implements RenewableLockRegistry<DistributedLock> {
  /** A leader learns of its loss only at its next heartbeat, which comes every 500 ms. */
  private static final Duration LOCK_DELAY = Duration.ofSeconds(1);

  private final Namespace namespace;
  private final LockOptions options;

  /** By error code. */
  private final Map<String, Long> quietUntil = new HashMap<>();

  /**
   * Makes a registry whose locks have a lock delay of 1 s.
   *
   * @param namespace a client, or a namespace of its own for the keys
   */
  public HoldfastLockRegistry(Namespace namespace) {
    this(namespace, LockOptions.defaults());
  }

  /**
   * Makes a registry.
   *
   * @param namespace a client, or a namespace of its own for the keys
   * @param options those of every lock; the lock delay is 1 s unless they have one
   */
  public HoldfastLockRegistry(Namespace namespace, LockOptions options) {
    this.namespace = Checks.given("the namespace", namespace);
    this.options =
        Namespace.termsOf(options).hasLockDelay ? options : options.withLockDelay(LOCK_DELAY);
  }

  /** The key is a string, a UUID or a number. The text of others may differ between processes. */
  @Override
  public RegistryLock obtain(Object key) {
    if (key instanceof String
        || key instanceof UUID
        || (key instanceof Number && key.getClass().getName().startsWith("java."))) {
      return new RegistryLock(this, key.toString());
    }
    String kind = key == null ? "null" : "a " + key.getClass().getName();
    throw new IllegalArgumentException("the key is " + kind + "; give a string, UUID or number");
  }

  /** Renews at once. It throws {@link IllegalMonitorStateException} for another thread. */
  @Override
  public void renewLock(Object key) {
    obtain(key).lease().verify();
  }

  /** Renews at once, and keeps the new TTL for later renewals. */
  @Override
  public void renewLock(Object key, Duration ttl) {
    obtain(key).lease().renew(options.withTtl(ttl).terms.ttlMs, null);
  }

  /** The leader initiator tries again for ever, and logs the cause only at the debug level. */
  private void warnOf(HoldfastException failure) {
    Scheduler scheduler = namespace.state.scheduler;
    scheduler.run(
        () -> {
          if (!failure.is("SHUTTING_DOWN")
              && Clock.now() >= quietUntil.getOrDefault(failure.code(), 0L)) {
            quietUntil.put(failure.code(), Clock.now() + OutageLog.REPEAT);
            scheduler.callbacks.warn(
                "a lock of the registry failed: " + failure.getMessage(), null);
          }
        });
  }

  /** A lock of the registry. */
  public static final class RegistryLock extends FencedLock implements DistributedLock {
    private final HoldfastLockRegistry registry;

    private RegistryLock(HoldfastLockRegistry registry, String name) {
      super(registry.namespace, name, registry.options);
      this.registry = registry;
    }

    @Override
    boolean tryLockWith(Duration wait, LockOptions chosen) throws InterruptedException {
      try {
        return super.tryLockWith(wait, chosen);
      } catch (HoldfastException failure) {
        registry.warnOf(failure);
        throw failure;
      }
    }

    /** The leader initiator announces its resignation only after the unlock. */
    @Override
    void release(Lease lease) {
      lease.closeWithin(lease.remaining());
    }

    @Override
    public void lock(Duration ttl) {
      lockWith(options.withTtl(ttl));
    }

    @Override
    public boolean tryLock(Duration wait, Duration ttl) throws InterruptedException {
      return tryLockWith(wait, options.withTtl(ttl));
    }

    /** After a loss this throws {@link ConcurrentModificationException}, as Spring's locks do. */
    @Override
    public void unlock() {
      try {
        super.unlock();
      } catch (LockLostException lost) {
        throw new ConcurrentModificationException(lost.getMessage(), lost.getCause());
      }
    }
  }
}
