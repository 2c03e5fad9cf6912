package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** How each end of a chain of futures ends its lease, or keeps it. */
class AsyncTest extends Site {
  private final Warnings warnings = keep(new Warnings());

  private void untilCollected(String lock, String outcome) throws Exception {
    until(
        "the warning for " + lock,
        () -> {
          System.gc();
          Thread.sleep(100);
          return warnings.count(lock, outcome) > 0;
        });
  }

  @Test
  void aCollectedLeaseStaysHeldWithAWarning() throws Exception {
    client.acquireAsync(prefix + "run", LONG).thenRun(() -> {}).join();
    CompletableFuture.supplyAsync(() -> prefix + "composed")
        .thenCompose(lock -> client.acquireAsync(lock, LONG))
        .join();
    var unused =
        client
            .acquireAsync(prefix + "rejected", LONG)
            .thenAcceptAsync(
                Lease::close,
                task -> {
                  throw new RejectedExecutionException();
                })
            .isDone();
    for (String lock : List.of("run", "composed", "rejected")) {
      untilCollected(prefix + lock, "has dropped its lease");
      assertEquals(1, rival.get(prefix + lock).holders().size());
    }
  }

  private static Throwable failureOf(CompletableFuture<?> future) {
    return assertThrows(CompletionException.class, future::join).getCause();
  }

  private static CompletableFuture<Long> tokenOf(Lease lease) {
    return CompletableFuture.completedFuture(lease.token());
  }

  @Test
  void withLockAsyncReleasesHoweverItsWorkEnds() {
    LockOptions once = DELAYED.withWait(Duration.ZERO);
    var failure = new IllegalStateException();
    assertTrue(client.withLockAsync(name, once, AsyncTest::tokenOf).join() > 0);
    assertSame(
        failure,
        failureOf(
            client.withLockAsync(name, once, lease -> CompletableFuture.failedStage(failure))));
    assertSame(
        failure,
        failureOf(
            client.withLockAsync(
                name,
                once,
                lease -> {
                  throw failure;
                })));
    assertTrue(
        failureOf(client.withLockAsync(name, once, lease -> null))
            .getMessage()
            .contains("BAD_REQUEST"));
    assertTrue(rival.tryAcquire(name).isPresent());
    assertTrue(
        failureOf(client.withLockAsync(name, once, AsyncTest::tokenOf))
            instanceof LockBusyException);
  }

  @Test
  void aCallerThatLeavesCancelsTheWaitButDoesNotEndTheLeaseOfRunningWork() throws Exception {
    var held = new CompletableFuture<Lease>();
    var end = new CompletableFuture<String>();
    var running =
        client.withLockAsync(
            name,
            DELAYED,
            lease -> {
              held.complete(lease);
              return end;
            });
    Lease lease = held.get();
    var waiting = client.withLockAsync(name, LONG, AsyncTest::tokenOf);
    untilQueued(1);
    waiting.thenRun(() -> {}).cancel(false);
    untilQueued(0);
    assertTrue(waiting.isCancelled());
    running.thenRun(() -> {}).completeExceptionally(new TimeoutException());
    lease.verify();
    end.complete("done");
    assertEquals("done", running.get());
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void aComposedCallThatHasTimedOutStillReleases() throws Exception {
    Lease busy = rival.acquire(name, LONG);
    CompletableFuture.completedFuture(name)
        .thenCompose(each -> client.withLockAsync(each, LONG, AsyncTest::tokenOf))
        .completeExceptionally(new TimeoutException());
    untilQueued(1);
    busy.release();
    untilFree();
  }

  @Test
  void workWhoseOwnStageTimesOutIsToldAndKeepsItsLockForOneTtl() throws Exception {
    var timeout = new TimeoutException();
    var told = new CompletableFuture<LeaseLostException>();
    var result =
        client.withLockAsync(
            name,
            DELAYED,
            lease -> {
              lease.onLost(told::complete);
              return CompletableFuture.failedFuture(timeout);
            });
    assertSame(timeout, failureOf(result));
    assertEquals(1, rival.get(name).holders().size());
    assertEquals("LEASE_EXPIRED", told.get().code());
    outlast(client, Duration.ofMinutes(9));
    client.acquire(prefix + "later", LONG).release();
    assertEquals(1, rival.get(name).holders().size());
    outlast(client, Duration.ofMinutes(10));
    untilDelayed();
  }

  @Test
  void workThatReportsItsOwnCancellationHasEnded() throws Exception {
    var own = new java.util.concurrent.CancellationException() {};
    client
        .withLockAsync(name, DELAYED, lease -> CompletableFuture.failedFuture(own))
        .handle((value, failure) -> failure)
        .join();
    untilDelayed();
  }

  @Test
  void aLossReplacesTheResultOfTheWork() {
    var result =
        client.withLockAsync(
            name,
            LONG,
            lease -> {
              lose(lease);
              return tokenOf(lease);
            });
    assertTrue(failureOf(result) instanceof LeaseLostException);
  }

  @Test
  void theReleaseBlocksNoThreadInAnOutage() throws Exception {
    Relay relay = keep(new Relay());
    var end = new CompletableFuture<String>();
    var result = connect(relay.builder()).withLockAsync(name, LONG, lease -> end);
    until("the work", () -> end.getNumberOfDependents() > 0);
    relay.cut();
    end.complete("done");
    assertFalse(result.isDone());
    relay.heal();
    assertEquals("done", result.get());
    untilFree();
  }

  @Test
  void aLossIsNotHiddenByWorkThatItHasStopped() {
    var stage = new CompletableFuture<Void>();
    var result =
        client.withLockAsync(
            name,
            LONG,
            lease -> {
              lease.onLost(loss -> stage.cancel(true));
              lose(lease);
              return stage;
            });
    assertTrue(failureOf(result) instanceof LeaseLostException);
    assertEquals(1, failureOf(result).getSuppressed().length);
  }
}
