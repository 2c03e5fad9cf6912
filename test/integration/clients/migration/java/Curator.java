package migration;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionStateListener;
import org.apache.curator.retry.RetryForever;

/** The job on Curator. */
final class Curator {
  public static void main(String[] args) throws Exception {
    Job job = Job.of(args);
    CuratorFramework client =
        CuratorFrameworkFactory.builder()
            .connectString(job.endpoint())
            .ensembleTracker(false)
            .sessionTimeoutMs(job.ttlMs())
            .retryPolicy(new RetryForever(100))
            .build();
    client.start();
    InterProcessMutex mutex = new InterProcessMutex(client, "/" + job.name());
    if (job.mode().equals("try")) {
      Job.sayTry(mutex.acquire(0, TimeUnit.SECONDS));
      return;
    }
    mutex.acquire();
    AtomicBoolean isHeld = new AtomicBoolean(true);
    ConnectionStateListener listener =
        (from, state) -> isHeld.compareAndSet(true, state.isConnected());
    client.getConnectionStateListenable().addListener(listener);
    Job.work(isHeld::get, mutex::release);
  }
}
