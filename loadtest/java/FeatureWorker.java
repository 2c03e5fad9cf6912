package bench;

import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.HoldfastClient;
import holdfast.LockOptions;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;

/** The worker for Java. ../features/workers.ts describes its input and output. */
public final class FeatureWorker {
  private interface Cycle {
    void run() throws Exception;
  }

  private static final LockOptions WAIT = LockOptions.defaults().withWait(Duration.ofMinutes(1));
  private static final int CAPACITY = 16;

  private FeatureWorker() {}

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    try (var client = HoldfastClient.builder().ignoreEnvironment().endpoints(args[0]).connect()) {
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        System.out.println(run(client, line.split("\t")));
      }
    }
  }

  private static long run(HoldfastClient client, String[] fields) throws Exception {
    long end = System.nanoTime() + Duration.ofMillis(Long.parseLong(fields[1])).toNanos();
    List<FutureTask<Long>> callers = new ArrayList<>();
    for (int at = 3; at < fields.length; at++) {
      Cycle cycle = cycleOf(client, fields[0], fields[at], fields[2], at);
      var caller = new FutureTask<>(() -> repeat(cycle, end));
      callers.add(caller);
      new Thread(caller).start();
    }
    long cycles = 0;
    for (var caller : callers) {
      cycles += caller.get();
    }
    return cycles;
  }

  private static long repeat(Cycle cycle, long end) throws Exception {
    long cycles = 0;
    do {
      cycle.run();
      cycles++;
    } while (System.nanoTime() - end < 0);
    return cycles;
  }

  private static Cycle plain(HoldfastClient client, String name, LockOptions options) {
    return () -> client.acquire(name, options).release();
  }

  private static Cycle cycleOf(
      HoldfastClient client, String operation, String name, String text, int caller) {
    var names = List.of(name, name + "b", name + "c", name + "d");
    return switch (operation) {
      case "lock" -> plain(client, name, WAIT);
      case "shared" -> plain(client, name, WAIT.withShared());
      case "semaphore" -> plain(client, name, WAIT.withPermits(1, CAPACITY));
      case "metadata" -> plain(client, name, WAIT.withMetadata(text));
      case "owner" -> plain(client, name, WAIT.withOwner("caller-" + caller));
      case "set" -> () -> client.acquireAll(names, WAIT).release();
      case "block" -> () -> client.withLock(name, WAIT, lease -> null);
      case "get" -> () -> client.get(name);
      case "election" -> () -> elect(client, name, text);
      case "watch" -> () -> watch(client, name);
      default -> throw new IllegalArgumentException(operation);
    };
  }

  private static void elect(HoldfastClient client, String name, String text) throws Exception {
    try (var leadership = client.elect(name, "starting", WAIT)) {
      leadership.proclaim(text);
    }
  }

  private static void watch(HoldfastClient client, String name) throws Exception {
    var lease = client.acquire(name, WAIT);
    lease.release();
    try (var events = client.watch(name, lease.token())) {
      while (!events.next().type().equals("ended")) {
        // The grant comes first.
      }
    }
  }
}
