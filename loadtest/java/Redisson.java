package bench;

import java.util.concurrent.locks.Lock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's usual reentrant lock, which is not fair and has no token, on one server. */
final class Redisson implements Worker.Library {
  private final RedissonClient client;

  Redisson(String endpoint) {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + endpoint);
    client = org.redisson.Redisson.create(config);
  }

  @Override
  public Worker.Mutex mutex(String name) {
    Lock lock = client.getLock(name);
    return () -> {
      lock.lock();
      return lock::unlock;
    };
  }

  @Override
  public void close() {
    client.shutdown();
  }
}
