package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;

/**
 * What each test works with. The nodes are those that test/integration/clients/java.test.ts has
 * started. A TTL or timeout runs out only where the test means it to.
 */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SAME_THREAD)
abstract class Site {
  static final Duration PATIENCE = Duration.ofSeconds(60);
  static final LockOptions LONG = LockOptions.defaults().withTtl(Duration.ofMinutes(10));
  static final LockOptions DELAYED = LONG.withLockDelay(Duration.ofMinutes(10));
  static final String NODE = given("NODE");

  record Task<T>(Thread thread, FutureTask<T> result) {
    T get() throws Exception {
      return result.get();
    }
  }

  private final Deque<AutoCloseable> opened = new ArrayDeque<>();
  final String prefix = UUID.randomUUID() + "/";
  final String name = prefix + "lock";
  final HoldfastClient client = connect(builder(NODE));
  final HoldfastClient rival = connect(builder(NODE));

  static String given(String key) {
    return Objects.requireNonNull(
        System.getenv("TEST_" + key), "run: npm test -- test/integration/clients/java.test.ts");
  }

  static HoldfastClient.Builder builder(String endpoints) {
    return HoldfastClient.builder().ignoreEnvironment().endpoints(endpoints).timeout(PATIENCE);
  }

  final HoldfastClient connect(HoldfastClient.Builder builder) {
    HoldfastClient own = builder.connect();
    keep(own::releaseAllAndClose);
    return own;
  }

  final <T extends AutoCloseable> T keep(T resource) {
    opened.push(resource);
    return resource;
  }

  @AfterEach
  void closeAll() throws Exception {
    Thread.interrupted();
    while (!opened.isEmpty()) {
      opened.pop().close();
    }
  }

  static <T> Task<T> inThread(Callable<T> work) {
    FutureTask<T> result = new FutureTask<>(work);
    Thread thread = new Thread(result);
    thread.setDaemon(true);
    thread.start();
    return new Task<>(thread, result);
  }

  /** It is a platform thread before Java 21. */
  static Thread virtual(Runnable work) throws ReflectiveOperationException {
    if (Runtime.version().feature() < 21) {
      return inThread(java.util.concurrent.Executors.callable(work)).thread();
    }
    return (Thread) Thread.class.getMethod("startVirtualThread", Runnable.class).invoke(null, work);
  }

  static void until(String what, Callable<Boolean> isSo) throws Exception {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (!isSo.call()) {
      assertTrue(System.nanoTime() < deadline, "timed out waiting for " + what);
      Thread.sleep(10);
    }
  }

  void untilQueued(int count) throws Exception {
    until("a queue of " + count, () -> rival.get(name).waiters() == count);
  }

  void untilFree() throws Exception {
    until("no holder", () -> rival.get(name).holders().isEmpty());
  }

  /** Nobody holds the lock, and yet it cannot be had. */
  void untilDelayed() throws Exception {
    untilFree();
    assertTrue(rival.tryAcquire(name).isEmpty(), "no delay follows");
  }

  static HoldfastException assertCode(String code, Executable call) {
    HoldfastException error = assertThrows(HoldfastException.class, call);
    assertEquals(code, error.code(), error.getMessage());
    return error;
  }

  /** Runs a command of the CLI that needs a reason. */
  static void holdfast(String endpoints, String... words) throws IOException, InterruptedException {
    runCli(List.of(words), "--endpoints", endpoints, "--reason", "test");
  }

  static void runCli(List<String> words, String... flags) throws IOException, InterruptedException {
    List<String> command = new ArrayList<>(List.of(given("NODE_PROGRAM"), given("CLI")));
    command.addAll(words);
    command.addAll(List.of(flags));
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertEquals(0, process.waitFor(), output);
  }

  static void force(String lock) throws IOException, InterruptedException {
    holdfast(NODE, "admin", "force-release", lock, "--any");
  }

  /** The lease passes its safe deadline, while the cluster still has it. */
  static void lose(Lease lease) {
    lease.hold.state.scheduler.run(() -> lease.hold.review(Clock.NEVER));
  }

  /** One TTL has passed since the client left the lease to run out. */
  static void runOut(Lease lease) {
    assertTrue(lease.hold.isRunningOut(), "it does not run out");
    lease.hold.state.scheduler.run(() -> lease.hold.reviewKept(Clock.NEVER));
  }

  /** The first request is committed after any release that the client has sent. */
  void assertStillTaken() throws InterruptedException {
    client.acquire(prefix + "later", LONG).release();
    assertEquals(1, rival.get(name).holders().size(), "the lock was freed");
  }

  /** Ticks as if every timeout had passed, so that the test need not shorten one. */
  static void outlast(HoldfastClient own, Duration time) {
    own.state.scheduler.run(() -> own.state.tick(Clock.now() + time.toNanos()));
  }

  /** Makes the holder lose its lease, and know it. */
  static void takeAway(Lease lease) throws IOException, InterruptedException {
    force(lease.name());
    assertThrows(LeaseLostException.class, lease::verify);
  }
}
