package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** What the conformance suite cannot ask of leases, work, elections and watches. */
class LeaseTest extends Site {
  @Test
  void failedWorkReleasesTheLockAndKeepsItsException() {
    IOException failure = new IOException("the work");
    Work<Lease, Void, IOException> work =
        lease -> {
          throw failure;
        };
    assertSame(
        failure, assertThrows(IOException.class, () -> client.withLock(name, DELAYED, work)));
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void aLossInterruptsTheWorkUnlessItOptsOut() {
    Work<Lease, String, IOException> sleeper =
        lease -> {
          force(name);
          inThread(() -> assertThrows(LeaseLostException.class, lease::verify));
          Thread.sleep(PATIENCE.toMillis());
          return "slept";
        };
    var loss = assertThrows(LeaseLostException.class, () -> client.withLock(name, LONG, sleeper));
    assertTrue(loss.getSuppressed()[0] instanceof InterruptedException);
    assertFalse(Thread.interrupted());

    Work<Lease, String, IOException> unaware =
        lease -> {
          takeAway(lease);
          Thread.sleep(50);
          return "done";
        };
    LockOptions options = LONG.withoutInterruptOnLoss();
    loss = assertThrows(LeaseLostException.class, () -> client.withLock(name, options, unaware));
    assertEquals("done", loss.result());
    assertCode("BAD_REQUEST", () -> client.lead(name, "me", options, term -> null));
  }

  @Test
  void aLeaderStandsAgainAfterALossAndResignsWithItsResult() throws Exception {
    Watch<Optional<Leader>> observer = keep(rival.observe(name));
    assertEquals(Optional.empty(), observer.next());
    List<Long> terms = new ArrayList<>();
    Work<Leadership, String, IOException> work =
        term -> {
          terms.add(term.token());
          if (terms.size() == 1) {
            assertEquals(Optional.of(new Leader(term.token(), "me")), observer.next());
            takeAway(term);
            Thread.sleep(PATIENCE.toMillis());
          }
          term.proclaim("ready");
          return rival.get(name).holders().get(0).metadata();
        };
    assertEquals("ready", client.lead(name, "me", LONG, work));
    assertEquals(2, terms.size());
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void aLeaseThatExpiresDuringItsReleaseWasNotLost() throws Exception {
    LockOptions brief = LONG.withMaxHold(Duration.ofSeconds(1)).withWait(LockOptions.FOREVER);
    Lease lease;
    // The lease keeps counting as held, as if the release were what takes so long.
    do {
      lease = client.acquire(name, brief);
      lease.hold.deadline = Clock.NEVER;
      untilFree();
    } while (!lease.isHeld());
    lease.close();
    assertEquals(null, lease.hold.loss());
  }

  @Test
  void aLeaderStandsAgainIfOnlyItsResignationFindsTheLoss() throws Exception {
    List<Long> terms = new ArrayList<>();
    Work<Leadership, Integer, IOException> work =
        term -> {
          terms.add(term.token());
          if (terms.size() == 1) {
            force(name);
          }
          return terms.size();
        };
    assertEquals(2, client.lead(name, "me", LONG, work));
  }

  @Test
  void aStageThatTimesOutCancelsTheWait() throws Exception {
    rival.acquire(name, LONG);
    var stage =
        client.acquireAsync(name, LONG).thenApply(Lease::token).thenApply(token -> token + 1);
    untilQueued(1);
    var error =
        assertThrows(ExecutionException.class, stage.orTimeout(1, TimeUnit.MILLISECONDS)::get);
    assertTrue(error.getCause() instanceof TimeoutException);
    untilQueued(0);
  }

  @Test
  void theHookHearsOfEachLeaseOnceAtItsStartAndOnceAtItsEnd() throws Exception {
    List<String> heard = new CopyOnWriteArrayList<>();
    HoldfastClient own =
        connect(builder(NODE).onActivity(each -> heard.add(each.kind() + " " + each.name())));
    Lease first = own.namespace(prefix).acquire("lock", LONG);
    assertTrue(own.tryAcquire(name).isEmpty());
    first.release();
    first.close();
    Lease second = own.acquire(name, LONG);
    own.releaseAllAndClose();
    assertCode("SHUTTING_DOWN", second::check);
    List<String> kinds = List.of("ACQUIRED", "ACQUIRE_FAILED", "RELEASED", "ACQUIRED", "LOST");
    until("the reports", () -> heard.contains("LOST " + name));
    assertEquals(
        kinds.stream().map(kind -> kind + " " + name).toList(),
        heard.stream().filter(each -> each.endsWith(name)).toList());
  }

  @Test
  void aWatchThatIsNotReadPausesAndMissesNothing() throws Exception {
    Watch<Event> watch = keep(client.watch(name));
    List<Task<Void>> tasks = new ArrayList<>();
    for (int thread = 0; thread < 50; thread++) {
      tasks.add(
          inThread(
              () -> {
                for (int round = 0; round < 50; round++) {
                  rival.acquire(name, LONG.withShared()).release();
                }
                return null;
              }));
    }
    for (Task<Void> task : tasks) {
      task.get();
    }
    long revision = 0;
    int grants = 0;
    for (int at = 0; at < 5_000; at++) {
      Event event = watch.next();
      assertTrue(event.revision() > revision);
      revision = event.revision();
      grants += event.type().equals("granted") ? 1 : 0;
    }
    assertEquals(2_500, grants);
    assertEquals(Optional.empty(), watch.poll(Duration.ZERO));
    watch.close();
    assertCode("SHUTTING_DOWN", watch::next);
  }

  @Test
  void workUnderALockGetsAnotherWhileAMovePausesBoth() throws Exception {
    String shards = given("SHARDS");
    HoldfastClient own = connect(builder(shards));
    Watch<Event> watch = keep(own.watch(prefix + "quiet"));
    Watch<Optional<Leader>> observer = keep(own.observe(prefix + "quiet"));
    Work<Lease, Task<Void>, Exception> work =
        outer -> {
          Task<Void> move =
              inThread(
                  () -> {
                    holdfast(shards, "shard", "move", prefix, "--to", "s1", "--pause", "60s");
                    return null;
                  });
          until("the pause", () -> isPaused(shards));
          own.acquire(prefix + "inner", LONG).release();
          assertFalse(move.result().isDone());
          return move;
        };
    own.withLock(name, LONG, work).get();
    Lease moved = own.acquire(prefix + "quiet", LONG);
    assertCode("COMPACTED", watch::next);
    assertEquals(Optional.empty(), observer.next());
    assertEquals(moved.token(), observer.next().orElseThrow().token());
  }

  private boolean isPaused(String shards) {
    try (HoldfastClient probe = builder(shards).timeout(Duration.ofMillis(500)).connect()) {
      return probe.tryAcquire(name).isPresent();
    } catch (UnavailableException refused) {
      return refused.code().equals("SHARD_MOVING");
    }
  }

  @Test
  void aMismatchOfModesNamesThePresentCapacity() throws Exception {
    rival.acquire(name, LONG.withPermits(1, 2));
    String message = assertCode("MODE_MISMATCH", () -> client.acquire(name)).getMessage();
    assertTrue(message.contains("semaphore with a capacity of 2"), message);
    rival.acquire(name + "2", LONG);
    message =
        assertCode("MODE_MISMATCH", () -> client.acquire(name + "2", LONG.withPermits(1, 2)))
            .getMessage();
    assertTrue(message.contains("not as a semaphore"), message);
  }
}
