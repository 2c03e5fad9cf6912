package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

/** A close frees no lock that the program may still rely on. */
class ClosingTest extends Site {
  private final Semaphore end = new Semaphore(0);
  private final BlockingQueue<Lease> began = new LinkedBlockingQueue<>();

  /** It ignores the news of a loss, and interrupts. */
  private String work(Lease lease) {
    began.add(lease);
    end.acquireUninterruptibly();
    return "done";
  }

  private boolean isTaken(String lock) {
    return !rival.get(lock).holders().isEmpty();
  }

  private List<Task<?>> startEachKindOfWork(HoldfastClient own) {
    keep(() -> end.release(100));
    FencedLock lock = own.lock(prefix + "fenced", LONG);
    return List.of(
        inThread(() -> own.withLock(name, DELAYED.withoutInterruptOnLoss(), this::work)),
        inThread(
            () -> {
              try (Lease lease = own.acquire(prefix + "plain", LONG)) {
                return work(lease);
              }
            }),
        inThread(
            () -> {
              try (Lease lease = own.acquireAsync(prefix + "got", LONG).get()) {
                return work(lease);
              }
            }),
        inThread(
            () -> {
              try (Lease lease = own.elect(prefix + "elected", "me", LONG)) {
                return work(lease);
              }
            }),
        inThread(() -> own.lead(prefix + "leader", "me", LONG, this::work)),
        inThread(
            () ->
                own.withLockAsync(
                        prefix + "async",
                        LONG,
                        lease -> inBackground(new CompletableFuture<>(), lease))
                    .get()),
        inThread(
            () -> {
              lock.lock();
              try {
                return work(lock.lease());
              } finally {
                lock.unlock();
              }
            }));
  }

  private CompletableFuture<String> inBackground(CompletableFuture<String> stage, Lease lease) {
    inThread(() -> stage.complete(work(lease)));
    return stage;
  }

  private List<Lease> leasesOf(List<Task<?>> tasks) throws InterruptedException {
    List<Lease> leases = new ArrayList<>();
    while (leases.size() < tasks.size()) {
      leases.add(began.take());
    }
    return leases;
  }

  @Test
  void workThatOutlastsTheCloseKeepsItsLockUntilItReturns() throws Exception {
    Set<Thread> before = Thread.getAllStackTraces().keySet();
    Warnings warnings = keep(new Warnings());
    HoldfastClient own = connect(builder(NODE));
    List<Task<?>> tasks = startEachKindOfWork(own);
    List<Lease> leases = leasesOf(tasks);
    own.state.closing.stopTime = 0;
    var waiting = own.acquireAsync(name, LONG);
    untilQueued(1);
    own.close();
    assertThrows(ExecutionException.class, waiting::get);
    untilQueued(0);
    for (Lease lease : leases) {
      assertCode("SHUTTING_DOWN", lease::check);
      assertTrue(isTaken(lease.name()), lease.name());
    }
    until(
        "the warning",
        () -> warnings.count("were not released", "releaseAllAndClose", prefix) == 1);
    end.release(tasks.size());
    for (Task<?> task : tasks) {
      String message = assertThrows(ExecutionException.class, task::get).getMessage();
      assertTrue(message.contains("SHUTTING_DOWN"), message);
    }
    for (Lease lease : leases) {
      until("the end of " + lease, () -> !isTaken(lease.name()));
    }
    untilDelayed();
    until(
        "no thread to be left",
        () ->
            Thread.getAllStackTraces().keySet().stream()
                .noneMatch(
                    each -> each.getName().equals("holdfast-renewal") && !before.contains(each)));
  }

  @Test
  void workIsToldAndItsLeaseIsRenewedWhileTheCloseWaits() throws Exception {
    keep(() -> end.release(100));
    HoldfastClient own = connect(builder(NODE));
    own.state.closing.stopTime = Clock.NEVER;
    Task<String> worker = inThread(() -> own.withLock(name, LONG, this::work));
    Lease lease = began.take();
    var told = new CompletableFuture<LeaseLostException>();
    lease.onLost(told::complete);
    Task<Void> closing = inThread(() -> close(own));
    assertEquals("SHUTTING_DOWN", told.get().code());
    long before = lease.hold.deadline;
    outlast(own, Duration.ofMinutes(4));
    until("a renewal", () -> lease.hold.deadline > before);
    assertTrue(isTaken(name));
    assertFalse(lease.hold.interruptible.hasInterrupted());
    end.release();
    closing.get();
    assertInstanceOf(
        LeaseLostException.class, assertThrows(ExecutionException.class, worker::get).getCause());
    untilFree();
  }

  @Test
  void aCloseWaitsForTheReleaseOfAPlainLease() throws Exception {
    client.state.closing.stopTime = Clock.NEVER;
    Lease lease = client.acquire(name, LONG);
    var told = new CompletableFuture<LeaseLostException>();
    lease.onLost(told::complete);
    Task<Void> closing = inThread(() -> close(client));
    assertEquals("SHUTTING_DOWN", told.get().code());
    long before = lease.hold.deadline;
    outlast(client, Duration.ofMinutes(4));
    until("a renewal", () -> lease.hold.deadline > before);
    assertTrue(isTaken(name));
    assertCode("SHUTTING_DOWN", lease::release);
    closing.get();
    assertFalse(isTaken(name));
  }

  @Test
  void releaseAllFreesPlainLeasesButNotTheLockOfRunningWork() throws Exception {
    keep(() -> end.release(100));
    client.state.closing.stopTime = 0;
    client.acquire(name, DELAYED);
    inThread(() -> client.withLock(prefix + "block", LONG, this::work));
    began.take();
    client.releaseAllAndClose();
    untilDelayed();
    assertTrue(isTaken(prefix + "block"));
  }

  @Test
  void releaseAllAlsoFreesWhatAnEarlierCloseHasKept() throws Exception {
    client.state.closing.stopTime = 0;
    client.acquire(name, LONG);
    client.close();
    assertTrue(isTaken(name));
    client.releaseAllAndClose();
    untilFree();
  }

  @Test
  void workIsInterruptedWhenTheRenewalsEndAndItsLeaseThenExpires() throws Exception {
    client.state.closing.stopTime = 0;
    Work<Lease, Void, RuntimeException> work =
        lease -> {
          began.add(lease);
          end.acquire();
          return null;
        };
    var worker =
        inThread(() -> assertCode("SHUTTING_DOWN", () -> client.withLock(name, LONG, work)));
    began.take();
    client.close();
    assertInstanceOf(InterruptedException.class, worker.get().getSuppressed()[0]);
    assertTrue(isTaken(name));
  }

  private static Void close(HoldfastClient own) {
    own.close();
    return null;
  }

  @Test
  void workThatClosesItsClientDoesNotWaitForItself() throws Exception {
    HoldfastClient own = connect(builder(NODE).drainTimeout(LockOptions.FOREVER));
    Work<Lease, Void, RuntimeException> work =
        lease -> {
          own.close();
          assertTrue(isTaken(name));
          return null;
        };
    assertCode("SHUTTING_DOWN", () -> own.withLock(name, LONG, work));
    untilFree();
  }

  @Test
  void workThatRepeatsACloseDoesNotHoldUpTheDrain() throws Exception {
    HoldfastClient own = connect(builder(NODE).drainTimeout(LockOptions.FOREVER));
    Work<Lease, String, Exception> work =
        lease -> {
          inThread(() -> close(own));
          until("the close", () -> own.state.scheduler.get(own.state::isClosing));
          own.close();
          return "done";
        };
    assertEquals("done", own.withLock(name, LONG, work));
  }

  @Test
  void aStageThatIsCancelledAtTheCloseLeavesItsLockToExpire() throws Exception {
    var stage = new CompletableFuture<Void>();
    var result =
        client.withLockAsync(
            name,
            LONG,
            lease -> {
              lease.onLost(loss -> stage.cancel(true));
              began.add(lease);
              return stage;
            });
    began.take();
    client.close();
    assertThrows(ExecutionException.class, result::get);
    assertTrue(isTaken(name));
  }

  @Test
  void aLateReleaseGivesUpOnAClusterThatIsDown() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder().timeout(Duration.ofHours(1)));
    Work<Lease, Void, Exception> work =
        lease -> {
          own.close();
          relay.cut();
          return null;
        };
    assertCode("SHUTTING_DOWN", () -> own.withLock(name, LONG, work));
    assertFalse(rival.tryAcquire(name).isPresent());
  }

  @Test
  void aLateReleaseReachesTheShardOfItsLease() throws Exception {
    String shards = given("SHARDS");
    holdfast(shards, "shard", "move", prefix, "--to", "s1");
    HoldfastClient observer = connect(builder(shards));
    HoldfastClient own = connect(builder(shards));
    List<String> names = List.of(name, "main/" + name);
    for (String each : names) {
      assertTrue(own.lock(each, LONG).tryLock());
    }
    own.close();
    for (String each : names) {
      assertThrows(LockLostException.class, own.lock(each)::unlock);
      until("its end", () -> observer.get(each).holders().isEmpty());
    }
  }
}
