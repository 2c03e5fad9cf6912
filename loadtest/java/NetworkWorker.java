package bench;

import holdfast.HoldfastClient;
import holdfast.Lease;
import holdfast.LockOptions;
import java.time.Duration;

/** The Java worker of the network profile, which ../network/timeline.ts describes. */
public final class NetworkWorker {
  private static final int PAUSE_MS = 20;
  private static final int REPORT_EVERY_MS = 100;
  private static final LockOptions WAIT = LockOptions.defaults().withWait(Duration.ofMinutes(10));

  private interface Task {
    void run() throws Exception;
  }

  private NetworkWorker() {}

  public static void main(String[] args) throws Exception {
    String endpoints = args[0];
    String prefix = args[1];
    for (String ttl : args[2].split(",", -1)) {
      var options = LockOptions.defaults().withTtl(Duration.ofSeconds(Long.parseLong(ttl)));
      Lease lease = HoldfastClient.connect(endpoints).acquire(prefix + "/held-" + ttl, options);
      start(() -> reportUntilLost(lease, ttl), "lost " + ttl);
    }
    HoldfastClient busy = HoldfastClient.connect(endpoints);
    HoldfastClient waiter = HoldfastClient.connect(endpoints);
    HoldfastClient caller = HoldfastClient.connect(endpoints);
    Lease awaited = busy.acquire(prefix + "/awaited");
    Lease watched = busy.acquire(prefix + "/watched");
    start(() -> waiter.acquire(awaited.name(), WAIT), "wait");
    start(HoldfastClient.connect(endpoints).watch(watched.name())::next, "watch");
    Task call = () -> caller.acquire(prefix + "/call").release();
    call.run();
    System.out.println("ready");
    start(() -> keepBusy(busy, prefix), "");
    while (System.in.read() >= 0) {
      start(awaited::release, "");
      start(watched::release, "");
      start(call, "call");
    }
    Runtime.getRuntime().halt(0);
  }

  private static boolean succeeds(Task task) {
    try {
      task.run();
      return true;
    } catch (Exception failure) {
      System.out.println("error " + failure.toString().replace('\n', ' '));
      return false;
    }
  }

  private static void start(Task task, String lineAfter) {
    Runnable run =
        () -> {
          if (succeeds(task) && !lineAfter.isEmpty()) {
            System.out.println(lineAfter);
          }
        };
    Thread thread = new Thread(run);
    thread.setDaemon(true);
    thread.start();
  }

  private static void reportUntilLost(Lease lease, String ttl) throws InterruptedException {
    while (lease.isHeld()) {
      System.out.println("held " + ttl + " " + lease.remaining().toMillis());
      Thread.sleep(REPORT_EVERY_MS);
    }
  }

  private static void keepBusy(HoldfastClient client, String prefix) throws InterruptedException {
    for (long index = 0; ; index++) {
      String name = prefix + "/" + index;
      long began = System.nanoTime();
      if (succeeds(() -> client.acquire(name).release())) {
        System.out.println("ok " + (System.nanoTime() - began) / 1e6);
      }
      Thread.sleep(PAUSE_MS);
    }
  }
}
