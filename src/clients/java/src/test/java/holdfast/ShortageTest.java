package holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.conformance.Shortages;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A JVM whose heap is full for a while, or that can start no thread, as under {@code pids.max}. */
class ShortageTest extends Site {
  /** No system has room for such a stack, so each start of a thread really fails. */
  private static void refuseThreads(HoldfastClient own, boolean isRefused) {
    own.state.scheduler.threads.stackBytes = isRefused ? 1L << 60 : 0;
  }

  private static <T> T result(CompletableFuture<T> future) throws Exception {
    return future.get(PATIENCE.toSeconds() / 2, SECONDS);
  }

  /** Fills the heap for several ticks, and ends with 0 if renewals and a standby then go on. */
  static final class FullHeap {
    public static void main(String[] endpoints) throws Exception {
      HoldfastClient own = Site.builder(endpoints[0]).connect();
      Lease ahead = own.acquire(endpoints[1], LONG);
      var led = new FutureTask<>(() -> own.lead(endpoints[1], "v", LONG, Leadership::token));
      Thread standby = new Thread(led);
      standby.setDaemon(true);
      standby.start();
      until("the standby", () -> own.get(endpoints[1]).waiters() == 1);
      Shortages.fillHeap(null);
      ahead.release();
      led.get(PATIENCE.toSeconds(), SECONDS);
      var ticked = new CompletableFuture<Boolean>();
      Scheduler scheduler = own.state.scheduler;
      scheduler.run(() -> scheduler.after(0, () -> ticked.complete(true)));
      result(ticked);
    }
  }

  /** Ends with 0 if a caller that is interrupted at a full heap leaves its call and the queue. */
  static final class InterruptAtFullHeap {
    public static void main(String[] endpoints) throws Exception {
      HoldfastClient own = Site.builder(endpoints[0]).connect();
      own.acquire(endpoints[1], LONG);
      var call =
          new FutureTask<>(
              () -> {
                try {
                  return own.acquire(endpoints[1], LONG);
                } catch (InterruptedException expected) {
                  return null;
                }
              });
      Thread waiter = new Thread(call);
      waiter.setDaemon(true);
      waiter.start();
      until("the wait", () -> own.get(endpoints[1]).waiters() == 1);
      new Thread(call).interrupt(); // The first interrupt needs heap to link its code.
      Shortages.fillHeap(waiter);
      call.get(PATIENCE.toSeconds(), SECONDS);
      until("the cancel", () -> own.get(endpoints[1]).waiters() == 0);
    }
  }

  @ParameterizedTest
  @ValueSource(classes = {FullHeap.class, InterruptAtFullHeap.class})
  void theClientOutlivesAFullHeap(Class<?> program) throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    String path = System.getProperty("java.class.path");
    String main = program.getName();
    Process process =
        new ProcessBuilder(java, "-Xmx16m", "-XX:+UseSerialGC", "-cp", path, main, NODE, name)
            .redirectErrorStream(true)
            .start();
    keep(process::destroyForcibly);
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertEquals(0, process.waitFor(), output);
  }

  @Test
  void theRenewalThreadOutlivesAFailedStep() throws Exception {
    Scheduler scheduler = client.state.scheduler;
    var later = new CompletableFuture<String>();
    refuseThreads(client, true);
    scheduler.run(
        () ->
            scheduler.after(
                0,
                () -> {
                  scheduler.after(1, () -> later.complete(Thread.currentThread().getName()));
                  throw new OutOfMemoryError("in a step");
                }));
    assertEquals("holdfast-renewal", result(later));
    try (Warnings warnings = new Warnings()) {
      scheduler.callbacks.warn("written in the shortage", null);
      refuseThreads(client, false);
      until("the warning", () -> warnings.count("written in the shortage") == 1);
    }
  }

  /** The error comes where the reply extends the session's leases. */
  @Test
  void renewalsGoOnAfterAReplyHasFoundTheHeapFull() throws Exception {
    Lease lease = client.acquire(name, LONG);
    Scheduler scheduler = client.state.scheduler;
    Session session = scheduler.get(() -> client.state.router.home().sessions.all().get(0));
    Hold hold = scheduler.get(() -> session.holds.iterator().next());
    Connection first = scheduler.get(() -> client.state.router.home().leader);
    scheduler.run(
        () -> {
          session.kept.add(null);
          session.renewSoon();
        });
    until("the failure", () -> scheduler.get(() -> client.state.router.home().leader != first));
    long before =
        scheduler.get(
            () -> {
              session.kept.remove(null);
              session.renewSoon();
              return hold.renewedAt;
            });
    until("a renewal", () -> scheduler.get(() -> hold.renewedAt > before));
    lease.verify();
  }

  @Test
  void aHolderHearsOfItsLossDuringTheShortage() throws Exception {
    var held = new CompletableFuture<Lease>();
    var told = new CompletableFuture<LeaseLostException>();
    Work<Lease, Void, RuntimeException> work =
        lease -> {
          lease.onLost(told::complete);
          held.complete(lease);
          new Semaphore(0).acquire();
          return null;
        };
    var worker =
        inThread(
            () -> assertThrows(LeaseLostException.class, () -> client.withLock(name, LONG, work)));
    Lease lease = result(held);
    refuseThreads(client, true);
    lose(lease);
    assertEquals("LEASE_EXPIRED", result(told).code());
    assertEquals("LEASE_EXPIRED", worker.result().get(PATIENCE.toSeconds(), SECONDS).code());
  }

  @Test
  void aStageRunsOnceThreadsStartAgain() throws Exception {
    Lease ahead = rival.acquire(name, LONG);
    var stage = client.acquireAsync(name, LONG).thenApply(Lease::isHeld);
    untilQueued(1);
    refuseThreads(client, true);
    ahead.release();
    until("the grant", () -> client.state.scheduler.get(() -> !client.state.holds.isEmpty()));
    refuseThreads(client, false);
    assertEquals(true, result(stage.toCompletableFuture()));
  }

  @Test
  void aCloseFreesAGrantThatHasNotReachedTheProgram() throws Exception {
    Lease ahead = rival.acquire(name, LONG);
    var result = client.acquireAsync(name, DELAYED);
    untilQueued(1);
    refuseThreads(client, true);
    ahead.release();
    until("the grant", () -> client.state.scheduler.get(() -> !client.state.holds.isEmpty()));
    client.state.closing.stopTime = Clock.NEVER;
    inThread(Executors.callable(client::close));
    until("the close", () -> client.state.scheduler.get(client.state.holds::isEmpty));
    refuseThreads(client, false);
    assertThrows(ExecutionException.class, result::get);
    rival.acquire(name, LONG.withWait(PATIENCE));
  }

  @Test
  void aConnectionThatBreaksInTheShortageIsReplacedAfterIt() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    Lease lease = own.acquire(name, LONG);
    refuseThreads(own, true);
    relay.cut();
    relay.heal();
    until("the break", () -> own.state.scheduler.get(() -> !own.state.router.home().isAnswering()));
    refuseThreads(own, false);
    lease.verify();
    own.acquire(prefix + "later", LONG).release();
  }

  @Test
  void aLookupThatCouldNotStartIsRepeated() throws Exception {
    HostNames names = client.state.dialer.names;
    refuseThreads(client, true);
    assertThrows(OutOfMemoryError.class, () -> names.lookUp("localhost"));
    refuseThreads(client, false);
    assertEquals(true, result(names.lookUp("localhost")).get(0).isLoopbackAddress());
  }
}
