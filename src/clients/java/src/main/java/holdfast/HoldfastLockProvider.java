package holdfast;

import holdfast.Schema.RenewReply;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/**
 * Gives ShedLock its locks. It needs {@code shedlock-core} on the class path.
 *
 * <p>A job cannot hear of a loss, and expects no second run before {@code lockAtMostFor}. So its
 * lease has no session and is not renewed, and only the job's own end releases it. If the client is
 * closed first, the lease expires.
 */
public final class HoldfastLockProvider implements ExtensibleLockProvider {
  private static final Duration TTL_LEAST = Duration.ofSeconds(1);

  /** A job that has overrun must not see the token of the next run, so the thread is part of it. */
  private record Job(String name, Thread thread) {}

  private final Namespace namespace;
  private final Map<Job, Lease> leases = new ConcurrentHashMap<>();

  /**
   * Makes a provider.
   *
   * @param namespace a client, or a namespace of its own for the jobs
   */
  public HoldfastLockProvider(Namespace namespace) {
    this.namespace = Checks.given("the namespace", namespace);
  }

  /** Returns empty only if the lock is taken. Any other failure is a {@link LockException}. */
  @Override
  public Optional<SimpleLock> lock(LockConfiguration configuration) {
    long askedAt = Clock.now();
    Lease lease;
    try {
      LockOptions options =
          LockOptions.defaults()
              .withWait(Duration.ZERO)
              .withTtl(ttlOf(configuration))
              .withMinHold(configuration.getLockAtLeastFor());
      lease = namespace.join(configuration.getName(), options, Namespace.Use.JOB);
    } catch (LockBusyException busy) {
      return Optional.empty();
    } catch (HoldfastException error) {
      throw new LockException(error.getMessage(), error);
    }
    long maxHoldMs = lease.hold.grant.maxHoldMs();
    if (maxHoldMs > 0 && maxHoldMs < configuration.getLockAtMostFor().toMillis()) {
      namespace.state.scheduler.run(() -> lease.hold.release(Release.Kind.UNUSED, (r, e) -> {}));
      throw beyondMaxHold(lease);
    }
    Job job = new Job(configuration.getName(), Thread.currentThread());
    leases.keySet().removeIf(each -> !each.thread.isAlive());
    leases.put(job, lease);
    return Optional.of(new JobLock(configuration, job, lease, askedAt, Instant.MIN));
  }

  /**
   * {@return the lease of the job that runs in the calling thread} Use it for the fencing token,
   * and leave its release to ShedLock.
   *
   * @param name the name of the job's lock
   * @throws IllegalStateException if this thread runs no such job
   */
  public Lease lease(String name) {
    Lease lease = leases.get(new Job(name, Thread.currentThread()));
    if (lease == null) {
      throw new IllegalStateException("this thread runs no job with the lock \"" + name + "\"");
    }
    return lease;
  }

  private static Duration ttlOf(LockConfiguration configuration) {
    Duration wanted = configuration.getLockAtMostFor();
    if (wanted.compareTo(Checks.DAY) > 0) {
      throw new LockException("lockAtMostFor is " + wanted + ", but a TTL is at most 24 hours");
    }
    return wanted.compareTo(TTL_LEAST) < 0 ? TTL_LEAST : wanted;
  }

  private static LockException beyondMaxHold(Lease lease) {
    return new LockException(
        "lockAtMostFor goes beyond the maximum hold of %d ms, which a policy sets for \"%s\""
            .formatted(lease.hold.grant.maxHoldMs(), lease.name()));
  }

  private final class JobLock extends AbstractSimpleLock {
    private final Job job;
    private final Lease lease;

    /** When {@code lockAtMostFor} ends, on a clock that nobody can set. */
    private final long endsAt;

    /** The cluster knows only the first minimum hold, so the client waits out a later one. */
    private final Instant keepUntil;

    JobLock(
        LockConfiguration configuration, Job job, Lease lease, long askedAt, Instant keepUntil) {
      super(configuration);
      endsAt = askedAt + configuration.getLockAtMostFor().toNanos();
      this.job = job;
      this.lease = lease;
      this.keepUntil = keepUntil;
    }

    @Override
    protected void doUnlock() {
      leases.remove(job, lease);
      Instant now = ClockProvider.now();
      Scheduler scheduler = namespace.state.scheduler;
      if (keepUntil.isAfter(now)) {
        long delay = Duration.between(now, keepUntil).toNanos();
        scheduler.run(() -> lease.hold.releaseAfter(delay));
        return;
      }
      try {
        lease.close();
      } catch (LeaseLostException overrun) {
        String message = "the job " + lease.name() + " has outlasted its lock";
        scheduler.run(() -> scheduler.callbacks.warn(message, overrun));
      }
    }

    @Override
    protected Optional<SimpleLock> doExtend(LockConfiguration next) {
      long askedAt = Clock.now();
      long ttlMs = Clock.toMs(ttlOf(next).toNanos());
      try {
        if (ClockProvider.now().isBefore(lockConfiguration.getLockAtMostUntil())) {
          Row reply = lease.renew(ttlMs, null);
          if (reply.number(RenewReply.DEADLINE) - reply.clusterTime()
              < next.getLockAtMostFor().toMillis()) {
            throw beyondMaxHold(lease);
          }
          return Optional.of(new JobLock(next, job, lease, askedAt, next.getLockAtLeastUntil()));
        }
      } catch (LeaseLostException ended) {
        // The safe deadline comes a little before lockAtMostFor, until which the lock must stay.
        leases.remove(job, lease);
        return Optional.empty();
      } catch (HoldfastException error) {
        throw new LockException(error.getMessage(), error);
      }
      if (askedAt >= endsAt) {
        doUnlock();
      } else {
        // The wall clock has jumped, and the job may still count on the rest of its time.
        leases.remove(job, lease);
      }
      return Optional.empty();
    }
  }
}
