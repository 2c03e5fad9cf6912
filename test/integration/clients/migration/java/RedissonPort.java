package migration;

import holdfast.FencedLock;
import holdfast.HoldfastClient;
import holdfast.LeaseLostException;
import holdfast.LockOptions;
import java.time.Duration;

/** The job of Redisson.java, ported by the migration guide. */
final class RedissonPort {
  public static void main(String[] args) throws Exception {
    Job job = Job.of(args);
    HoldfastClient client = HoldfastClient.connect(job.endpoint());
    String name = job.name();
    Duration leaseTime = Duration.ofMillis(job.ttlMs());
    Duration ttl = Duration.ofMillis(job.ttlMs());
    LockOptions options = LockOptions.defaults();
    FencedLock lock =
        job.mode().equals("forget")
            ? client.lock(name, options.withMaxHold(leaseTime))
            : client.lock(name, options.withTtl(ttl));
    if (job.mode().equals("try")) {
      Job.sayTry(lock.tryLock());
      return;
    }
    lock.lock();
    Job.work(() -> isHeld(lock), lock::unlock);
  }

  private static boolean isHeld(FencedLock lock) {
    try {
      lock.lease().verify();
      return true;
    } catch (LeaseLostException lost) {
      return false;
    }
  }
}
