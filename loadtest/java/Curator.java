package bench;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;

/** Curator's reentrant lock, with one session. */
final class Curator implements Worker.Library {
  private final CuratorFramework client;

  Curator(String endpoints) throws InterruptedException {
    // Without the tracker, it stays at the server that it was given.
    client =
        CuratorFrameworkFactory.builder()
            .connectString(endpoints)
            .ensembleTracker(false)
            .retryPolicy(new RetryOneTime(100))
            .build();
    client.start();
    client.blockUntilConnected();
  }

  @Override
  public Worker.Mutex mutex(String name) throws Exception {
    // Otherwise the parent is a container, which the server removes from time to time.
    if (client.checkExists().forPath("/" + name) == null) {
      client.create().forPath("/" + name);
    }
    InterProcessMutex lock = new InterProcessMutex(client, "/" + name);
    return () -> {
      lock.acquire();
      return lock::release;
    };
  }

  @Override
  public void close() {
    client.close();
  }
}
