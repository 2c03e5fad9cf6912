package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** What makes a leader stand again, and what ends its election. */
class ElectionTest extends Site {
  private final Semaphore never = new Semaphore(0);
  private final Semaphore cleanUp = new Semaphore(0);
  private final BlockingQueue<Lease> terms = new LinkedBlockingQueue<>();

  private interface Body {
    void run() throws InterruptedException;
  }

  /** Runs {@code first} in the first term, and returns from the second. */
  private Task<String> lead(Body first) {
    AtomicInteger count = new AtomicInteger();
    Work<Leadership, String, RuntimeException> work =
        term -> {
          if (count.incrementAndGet() > 1) {
            return "led again";
          }
          terms.add(term);
          first.run();
          return "ended";
        };
    return inThread(
        () -> {
          try {
            return client.lead(name, "me", LONG, work);
          } catch (InterruptedException interrupted) {
            return "interrupted";
          }
        });
  }

  private static void loseAndRunOut(Lease lease) {
    lose(lease);
    runOut(lease);
  }

  private void waitAndSetTheFlagAgain() throws InterruptedException {
    try {
      never.acquire();
    } finally {
      Thread.currentThread().interrupt();
    }
  }

  @Test
  void workThatSetsTheFlagAgainAfterALossLeadsAgain() throws Exception {
    Task<String> leader = lead(this::waitAndSetTheFlagAgain);
    loseAndRunOut(terms.take());
    assertEquals("led again", leader.get());
  }

  @Test
  void withLockClearsAFlagThatItsWorkHasSetAgain() {
    Work<Lease, Void, RuntimeException> work =
        lease -> {
          lose(lease);
          waitAndSetTheFlagAgain();
          return null;
        };
    assertCode("LEASE_EXPIRED", () -> client.withLock(name, LONG, work));
    assertFalse(Thread.interrupted());
  }

  private void interruptAfterALoss(Task<String> leader) throws Exception {
    Lease term = terms.take();
    loseAndRunOut(term);
    Lease next = rival.acquire(name, LONG);
    until("the client's interrupt", () -> term.hold.interruptible.hasInterrupted());
    until("the clean-up", cleanUp::hasQueuedThreads);
    leader.thread().interrupt();
    cleanUp.release();
    next.release();
    assertEquals("interrupted", leader.get());
  }

  @Test
  void theCallersInterruptDuringTheCleanUpEndsTheElection() throws Exception {
    interruptAfterALoss(
        lead(
            () -> {
              assertThrows(InterruptedException.class, never::acquire);
              cleanUp.acquire();
            }));
  }

  @Test
  void theCallersInterruptOfACallThatIgnoresBothEndsTheElection() throws Exception {
    interruptAfterALoss(lead(cleanUp::acquireUninterruptibly));
  }

  @Test
  void theCallersInterruptAfterAnUnnoticedLossEndsTheElection() throws Exception {
    Task<String> leader = lead(() -> assertThrows(InterruptedException.class, never::acquire));
    force(terms.take().name());
    Lease next = rival.acquire(name, LONG);
    leader.thread().interrupt();
    next.release();
    assertEquals("interrupted", leader.get());
  }

  @Test
  void theWorkRunsInTheCallersThread() throws Exception {
    assertSame(
        Thread.currentThread(), client.lead(name, "me", LONG, term -> Thread.currentThread()));
  }

  private Task<HoldfastException> leadUntilClosed(Election election) {
    Work<Leadership, Void, RuntimeException> work =
        term -> {
          terms.add(term);
          try {
            never.acquire();
          } finally {
            cleanUp.acquire();
          }
          return null;
        };
    return inThread(() -> assertCode("SHUTTING_DOWN", () -> election.lead(work)));
  }

  @Test
  void aClosedElectionKeepsItsLeaseDuringTheCleanUpAndLeavesOtherLeasesAlone() throws Exception {
    Lease other = client.acquire(prefix + "other", LONG);
    Election election = client.election(name, "me", DELAYED);
    var leader = leadUntilClosed(election);
    Lease term = terms.take();
    assertCode("BAD_REQUEST", () -> election.lead(second -> null));
    election.close();
    until("the clean-up", cleanUp::hasQueuedThreads);
    election.close();
    term.verify();
    cleanUp.release();
    leader.get();
    assertEquals(0, cleanUp.availablePermits(), "the clean-up was interrupted");
    untilDelayed();
    other.verify();
  }

  @Test
  void aCloseAfterALossEndsTheElection() throws Exception {
    Election election = client.election(name, "me", LONG);
    var leader = leadUntilClosed(election);
    lose(terms.take());
    until("the clean-up", cleanUp::hasQueuedThreads);
    election.close();
    cleanUp.release();
    leader.get();
    assertTrue(terms.isEmpty());
  }

  @Test
  void aClosedStandbyLeavesTheQueueAndNeverStandsAgain() throws Exception {
    rival.acquire(name, LONG);
    Election election = client.election(name, "me", LONG);
    var standby = leadUntilClosed(election);
    untilQueued(1);
    election.close();
    standby.get();
    untilQueued(0);
    leadUntilClosed(election).get();
  }

  @Test
  void theLossOfANestedLockNeitherEndsTheElectionNorUsesUpItsInterrupt() throws Exception {
    Work<Lease, Void, RuntimeException> inner =
        lease -> {
          terms.add(lease);
          while (!cleanUp.tryAcquire()) {
            Thread.onSpinWait(); // Like socket I/O, this leaves the flag set.
          }
          return null;
        };
    Task<String> leader =
        lead(
            () -> {
              assertCode("LEASE_EXPIRED", () -> client.withLock(prefix + "inner", LONG, inner));
              assertTrue(Thread.currentThread().isInterrupted());
            });
    Lease term = terms.take();
    for (Lease lease : List.of(terms.take(), term)) {
      loseAndRunOut(lease);
      until("the interrupt", () -> lease.hold.interruptible.hasInterrupted());
    }
    cleanUp.release();
    assertEquals("led again", leader.get());
  }

  @Test
  void anInterruptFromAListenerBelongsToTheLoss() throws Exception {
    Task<String> leader = lead(cleanUp::acquireUninterruptibly);
    Lease term = terms.take();
    var told = new CompletableFuture<Void>();
    term.onLost(
        loss -> {
          leader.thread().interrupt();
          told.complete(null);
        });
    loseAndRunOut(term);
    told.get();
    untilFree();
    cleanUp.release();
    assertEquals("led again", leader.get());
  }

  @Test
  void anInterruptThatTheWorkHasOutlivedDoesNotReturnWithALoss() throws Exception {
    Task<String> leader =
        lead(
            () -> {
              assertThrows(InterruptedException.class, never::acquire);
              cleanUp.acquire();
            });
    Lease term = terms.take();
    leader.thread().interrupt();
    until("the next job", cleanUp::hasQueuedThreads);
    Thread.sleep(1_100);
    loseAndRunOut(term);
    assertEquals("led again", leader.get());
  }
}
