package migration;

import holdfast.FencedLock;
import holdfast.HoldfastClient;
import holdfast.LockOptions;
import java.time.Duration;

/** The job of Curator.java, ported by the migration guide. */
final class CuratorPort {
  public static void main(String[] args) throws Exception {
    Job job = Job.of(args);
    HoldfastClient client = HoldfastClient.connect(job.endpoint());
    String name = job.name();
    Duration ttl = Duration.ofMillis(job.ttlMs());
    LockOptions options = LockOptions.defaults();
    FencedLock lock = client.lock(name, options.withTtl(ttl));
    if (job.mode().equals("try")) {
      Job.sayTry(lock.tryLock());
      return;
    }
    lock.lock();
    Job.work(() -> lock.isHeldByCurrentThread(), lock::unlock);
  }
}
