package bench;

import holdfast.HoldfastClient;
import java.util.concurrent.locks.Lock;

/** Holdfast's reentrant lock. */
final class Holdfast implements Worker.Library {
  private final HoldfastClient client;

  Holdfast(String endpoints) {
    client = HoldfastClient.builder().ignoreEnvironment().endpoints(endpoints).connect();
  }

  @Override
  public Worker.Mutex mutex(String name) {
    Lock lock = client.lock(name);
    return () -> {
      lock.lock();
      return lock::unlock;
    };
  }

  @Override
  public void close() {
    client.close();
  }
}
