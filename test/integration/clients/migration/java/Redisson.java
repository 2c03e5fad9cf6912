package migration;

import java.util.concurrent.TimeUnit;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** The job on Redisson. */
final class Redisson {
  public static void main(String[] args) throws Exception {
    Job job = Job.of(args);
    Config config = new Config().setLockWatchdogTimeout(job.ttlMs());
    config.useSingleServer().setAddress("redis://" + job.endpoint());
    RedissonClient redisson = org.redisson.Redisson.create(config);
    String name = job.name();
    RLock lock = redisson.getLock(name);
    if (job.mode().equals("try")) {
      Job.sayTry(lock.tryLock());
      return;
    } else if (job.mode().equals("forget")) {
      long leaseTime = job.ttlMs();
      TimeUnit unit = TimeUnit.MILLISECONDS;
      lock.lock(leaseTime, unit);
    } else {
      lock.lock();
    }
    Job.work(() -> lock.isHeldByCurrentThread(), lock::unlock);
  }
}
