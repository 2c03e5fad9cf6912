package soak;

import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import holdfast.Lease;
import holdfast.LockOptions;
import java.io.OutputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;

/** The Java client's process in a soak; see resident.ts. Its argument is a token file. */
public final class Resident {
  private static final int CALLERS = 4;
  private static final int WATCHERS = 48;
  private static final long WATCH_MS = 60_000;

  private final AtomicLong operations = new AtomicLong();
  private final AtomicLong watches = new AtomicLong();
  private final AtomicLong failures = new AtomicLong();
  private final AtomicLong names = new AtomicLong();
  private final List<Thread> threads = new ArrayList<>();
  private final HoldfastClient client;
  private volatile boolean isEnding;

  private interface Step {
    void run() throws InterruptedException;
  }

  private Resident(HoldfastClient client) {
    this.client = client;
  }

  /** Churns until the standard input ends. */
  public static void main(String[] arguments) throws Exception {
    var builder = HoldfastClient.builder().tokenFile(Path.of(arguments[0]));
    try (HoldfastClient client = builder.connect();
        Lease held = client.acquire("resident/java", LockOptions.defaults())) {
      var standby =
          new FutureTask<>(
              () -> client.lead("standby/Java", "java", LockOptions.defaults(), Lease::token));
      new Thread(standby).start();
      new Resident(client).churn();
      standby.get();
      held.check();
    }
  }

  private void churn() throws Exception {
    start(1, this::report);
    start(CALLERS, this::lock);
    start(WATCHERS, this::watch);
    System.in.transferTo(OutputStream.nullOutputStream());
    isEnding = true;
    for (Thread thread : threads) {
      thread.join();
    }
  }

  private void start(int count, Step step) {
    for (int started = 0; started < count; started++) {
      Thread thread = new Thread(() -> repeat(step));
      threads.add(thread);
      thread.start();
    }
  }

  private void repeat(Step step) {
    try {
      while (!isEnding) {
        try {
          step.run();
        } catch (HoldfastException error) {
          failures.incrementAndGet();
          System.err.println("Java: " + error);
          Thread.sleep(1_000);
        }
      }
    } catch (InterruptedException error) {
      throw new IllegalStateException("nothing interrupts these threads", error);
    }
  }

  /** One lock in four has a name that the other threads want too. */
  private void lock() throws InterruptedException {
    long number = names.incrementAndGet();
    String name = number % 4 == 0 ? "java/hot" : "java/" + number;
    String metadata = "m".repeat(ThreadLocalRandom.current().nextInt(1_024));
    client.acquire(name, LockOptions.defaults().withMetadata(metadata)).close();
    operations.addAndGet(2);
    Thread.sleep(100);
  }

  private void watch() throws InterruptedException {
    long lengthMs = WATCH_MS / 2 + ThreadLocalRandom.current().nextLong(WATCH_MS);
    long end = System.nanoTime() + Duration.ofMillis(lengthMs).toNanos();
    try (var events = client.watch("bell")) {
      while (!isEnding && end - System.nanoTime() > 0) {
        events.poll(Duration.ofSeconds(1));
      }
    }
    watches.incrementAndGet();
  }

  private void report() throws InterruptedException {
    Thread.sleep(1_000);
    System.out.printf(
        "{\"operations\":%d,\"watches\":%d,\"failures\":%d}%n",
        operations.get(), watches.get(), failures.get());
  }
}
