package holdfast;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

/** How work hears that its lease is lost or that its client is closing, and what follows. */
class LossTest extends Site {
  private final Semaphore never = new Semaphore(0);

  @Test
  void aLossIsAnnouncedAheadOfABacklogOfStages() throws Exception {
    AtomicBoolean isOver = new AtomicBoolean();
    keep(() -> isOver.set(true));
    var held = new CompletableFuture<Lease>();
    Work<Lease, Void, RuntimeException> work =
        lease -> {
          held.complete(lease);
          never.acquire();
          return null;
        };
    var worker =
        inThread(
            () ->
                assertThrows(LeaseLostException.class, () -> client.withLock(name, DELAYED, work)));
    var told = new CompletableFuture<LeaseLostException>();
    Lease lease = held.get();
    lease.onLost(told::complete);
    // These would take half an hour, and each is too short to make the pool grow.
    for (int at = 0; at < 100_000; at++) {
      client.state.scheduler.callbacks.submit(
          () -> LockSupport.parkNanos(isOver.get() ? 0 : 20 * Clock.MS));
    }
    lose(lease);
    assertEquals("LEASE_EXPIRED", worker.result().get(PATIENCE.toSeconds(), SECONDS).code());
    assertEquals("LEASE_EXPIRED", told.get().code());
  }

  @Test
  void aLeaseWhoseWorkALossHasInterruptedRunsOut() throws Exception {
    Work<Lease, Void, RuntimeException> work =
        lease -> {
          lose(lease);
          assertThrows(InterruptedException.class, never::acquire);
          return null;
        };
    assertCode("LEASE_EXPIRED", () -> client.withLock(name, DELAYED, work));
    assertStillTaken();
    outlast(client, Duration.ofMinutes(9));
    assertStillTaken();
    outlast(client, Duration.ofMinutes(11));
    untilDelayed();
  }

  @Test
  void soDoesThatOfALeaderAlsoThroughAClose() throws Exception {
    Work<Leadership, Void, RuntimeException> work =
        term -> {
          lose(term);
          never.acquire();
          return null;
        };
    inThread(() -> client.lead(name, "me", LONG, work));
    untilQueued(1);
    client.releaseAllAndClose();
    assertEquals(1, rival.get(name).holders().size());
  }

  @Test
  void soDoesThatOfABlockInsideTheInterruptedOne() throws Exception {
    Work<Lease, Object, RuntimeException> work =
        outer ->
            client.withLock(
                name,
                LONG,
                inner -> {
                  lose(outer);
                  return assertThrows(InterruptedException.class, never::acquire);
                });
    assertCode("LEASE_EXPIRED", () -> client.withLock(prefix + "outer", LONG, work));
    assertStillTaken();
  }

  @Test
  void soDoesThatOfABlockAroundIt() throws Exception {
    Work<Lease, Object, RuntimeException> work =
        inner -> {
          lose(inner);
          return assertThrows(InterruptedException.class, never::acquire);
        };
    assertCode(
        "LEASE_EXPIRED",
        () -> client.withLock(name, LONG, outer -> client.withLock(prefix + "inner", LONG, work)));
    assertStillTaken();
  }

  @Test
  void aCloseInterruptsALeaderAndKeepsItsLeaseWhileItFinishes() throws Exception {
    HoldfastClient own = connect(builder(NODE).drainTimeout(PATIENCE));
    var leads = new CountDownLatch(1);
    var told = new CompletableFuture<LeaseLostException>();
    var wasHeld = new CompletableFuture<Boolean>();
    Work<Leadership, Void, RuntimeException> work =
        term -> {
          term.onLost(told::complete);
          leads.countDown();
          try {
            never.acquire();
          } finally {
            wasHeld.complete(!rival.get(name).holders().isEmpty() && term.isHeld());
          }
          return null;
        };
    Task<Boolean> leader =
        inThread(
            () -> {
              assertCode("SHUTTING_DOWN", () -> own.lead(name, "me", DELAYED, work));
              return Thread.interrupted();
            });
    leads.await();
    own.close();
    assertTrue(wasHeld.get(), "the lease ended before the work");
    assertFalse(leader.get());
    assertEquals("SHUTTING_DOWN", told.get().code());
    untilDelayed();
  }

  @Test
  void aLeaderThatReturnsDuringTheDrainKeepsItsResult() throws Exception {
    HoldfastClient own = connect(builder(NODE).drainTimeout(PATIENCE));
    var leads = new CountDownLatch(1);
    Work<Leadership, String, RuntimeException> work =
        term -> {
          leads.countDown();
          assertThrows(InterruptedException.class, never::acquire);
          return "flushed";
        };
    Task<String> leader = inThread(() -> own.lead(name, "me", LONG, work));
    leads.await();
    own.close();
    assertEquals("flushed", leader.get());
  }

  @Test
  void aSessionThatTheClientCannotUseIsLeftToExpire() throws Exception {
    Lease lease = client.acquire(name, LONG);
    Sessions sessions = client.state.router.home().sessions;
    client.state.scheduler.run(() -> sessions.all().get(0).end("its attach was refused"));
    assertCode("SESSION_EXPIRED", lease::release);
    client.acquire(prefix + "later", LONG).release();
    assertEquals(1, rival.get(name).holders().size());
  }

  @Test
  void aBlockedTokenSupplierDoesNotDelayANewConnection() throws Exception {
    Relay relay = keep(new Relay());
    AtomicBoolean isDown = new AtomicBoolean();
    var builder =
        relay
            .builder()
            .tokenSupplier(
                () -> {
                  if (isDown.get()) {
                    never.acquireUninterruptibly();
                  }
                  return "token";
                });
    Lease lease = connect(builder).acquire(name, LONG);
    keep(() -> never.release(1_000));
    isDown.set(true);
    relay.cut();
    relay.heal();
    lease.verify();
    until("a call of the supplier", never::hasQueuedThreads);
  }

  @Test
  void aSupplierThatHangsForADayTakesFewThreads() {
    var reading = new CredentialSource.Reading(0, 0, new CountDownLatch(0));
    int started = 0;
    for (long second = 0; second < 86_400; second++) {
      var own = new CountDownLatch(1);
      reading = reading.next(second * Clock.SECOND, own);
      started += reading.done() == own ? 1 : 0;
    }
    assertEquals(14, started);
  }
}
