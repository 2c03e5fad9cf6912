package holdfast;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.SubmissionPublisher;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import reactor.core.publisher.Mono;

/** The work of {@code withLock} has returned or failed, and yet a part of it has not ended. */
class UnfinishedWorkTest extends Site {
  private final CompletableFuture<String> task = new CompletableFuture<>();
  private final CompletableFuture<Lease> held = new CompletableFuture<>();

  private <T> T returning(T result) throws InterruptedException {
    return client.withLock(
        name,
        LONG,
        lease -> {
          held.complete(lease);
          return result;
        });
  }

  private void assertRunsOut() throws Exception {
    assertStillTaken();
    runOut(held.get());
    untilFree();
  }

  @Test
  void aReturnedFutureHoldsTheLockAndEndsAfterTheRelease() throws Exception {
    var result = returning(task);
    assertStillTaken();
    task.complete("done");
    assertEquals("done", result.get());
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void soDoesThatOfANestedBlockAndItReportsALoss() throws Exception {
    var result = client.withLock(prefix + "outer", LONG, outer -> returning(task));
    lose(held.get());
    assertFalse(Thread.interrupted());
    assertEquals(1, rival.get(prefix + "outer").holders().size());
    task.complete("done");
    Throwable failure = assertThrows(ExecutionException.class, result::get).getCause();
    assertInstanceOf(LeaseLostException.class, failure);
  }

  @Test
  void anyStageAndAnyFutureHoldsTheLock() throws Exception {
    var plain = new FutureTask<>(() -> "done");
    assertSame(plain, returning(plain));
    assertStillTaken();
    plain.run();
    var ofAsyncMethod = returning(new SimpleAsyncTaskExecutor().submit(task::join));
    assertStillTaken();
    task.complete("done");
    assertEquals("done", ofAsyncMethod.get());
    var other = new CompletableFuture<String>();
    var unused = returning(other.minimalCompletionStage());
    assertStillTaken();
    other.completeExceptionally(new IllegalStateException());
    untilFree();
  }

  @Test
  void aFinishedOrWrappedFutureDoesNot() throws Exception {
    assertSame(task, returning(Optional.of(task)).orElseThrow());
    task.complete("done");
    assertSame(task, returning(task));
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void norDoesOneThatWaitsForTheSameLock() throws Exception {
    task.complete("done");
    var result = client.withLock(name, LONG, outer -> client.withLockAsync(name, LONG, in -> task));
    assertEquals("done", result.get(PATIENCE.toMillis(), MILLISECONDS));
  }

  @Test
  void aFutureThatLastsCausesAWarning() throws Exception {
    Warnings warnings = keep(new Warnings());
    var unused = returning(task);
    client.state.scheduler.run(() -> held.join().hold.warnIfFutureLasts(Clock.NEVER));
    until("the warning", () -> warnings.count(name, "Optional.of") == 1);
    task.complete("done");
  }

  @Test
  void aStoppedLeaderKeepsItsLockForTheFutureThatItReturns() throws Exception {
    Election election = client.election(name, "a", LONG);
    var unused =
        inThread(
            () -> {
              election.lead(
                  term -> {
                    held.complete(term);
                    assertThrows(InterruptedException.class, () -> Thread.sleep(Long.MAX_VALUE));
                    return task;
                  });
              return null;
            });
    held.get();
    election.close();
    until("the end of the work", () -> !held.get().isHeld());
    assertStillTaken();
    task.complete("done");
    untilFree();
  }

  @Test
  void aFutureIsFollowedAfterTheWorkHasHandledAnInnerLoss() throws Exception {
    Work<Lease, Void, RuntimeException> losing =
        inner -> {
          lose(inner);
          Thread.sleep(Long.MAX_VALUE);
          return null;
        };
    var result =
        client.withLock(
            name,
            LONG,
            outer -> {
              held.complete(outer);
              assertThrows(
                  LeaseLostException.class, () -> client.withLock(name + "2", LONG, losing));
              return task;
            });
    assertTrue(held.get().isHeld());
    task.complete("done");
    assertEquals("done", result.get());
    assertRunsOut();
  }

  @Test
  void theLeaseOfWorkThatRestoresAnInterruptRunsOut() throws Exception {
    var worker =
        inThread(
            () ->
                client.withLock(
                    name,
                    LONG,
                    lease -> {
                      held.complete(lease);
                      assertThrows(InterruptedException.class, task::get);
                      Thread.currentThread().interrupt();
                      return null;
                    }));
    held.get();
    worker.thread().interrupt();
    worker.result().get();
    assertRunsOut();
  }

  @Test
  void soDoesThatOfWorkWhoseInvokeAnyTimesOut() throws Exception {
    var pool = Executors.newSingleThreadExecutor();
    keep(pool::shutdownNow);
    keep(() -> task.complete("done"));
    Work<Lease, String, Exception> work =
        lease -> {
          held.complete(lease);
          return pool.invokeAny(List.<Callable<String>>of(task::join), 1, MILLISECONDS);
        };
    assertThrows(TimeoutException.class, () -> client.withLock(name, LONG, work));
    assertRunsOut();
  }

  @Test
  void theLeaseOfACancelledFutureRunsOut() throws Exception {
    var result = returning(task);
    task.cancel(true);
    assertRunsOut();
    until("the end", result::isCancelled);
  }

  @Test
  void soDoesThatOfAFutureThatTheCallerEnds() throws Exception {
    assertEquals("late", returning(task).completeOnTimeout("late", 1, MILLISECONDS).get());
    assertEquals("late", task.get());
    assertRunsOut();
  }

  @Test
  void aLazyResultIsRefused() throws Exception {
    assertCode("BAD_REQUEST", () -> returning(Stream.of(1)).close());
    assertCode("BAD_REQUEST", () -> returning(IntStream.of(1)).close());
    rival.tryAcquire(name).orElseThrow().release();
    assertCode("BAD_REQUEST", () -> returning(Mono.fromFuture(task)));
    assertStillTaken();
    var publisher = keep(new SubmissionPublisher<String>());
    assertCode("BAD_REQUEST", () -> client.withLock(prefix + "flow", LONG, lease -> publisher));
  }

  private Object interrupted(Callable<?> wait) throws Exception {
    Thread.currentThread().interrupt();
    return wait.call();
  }

  @Test
  void theLeaseOfWorkThatHasStoppedWaitingForOtherWorkRunsOut() throws Exception {
    List<Callable<?>> waits =
        List.of(
            () -> interrupted(task::get),
            () -> interrupted(new FutureTask<>(() -> 0)::get),
            () -> interrupted(() -> new CountDownLatch(1).await(1_000_000, MILLISECONDS)),
            () -> task.get(1, MILLISECONDS),
            () -> task.copy().orTimeout(1, MILLISECONDS).join());
    for (Callable<?> wait : waits) {
      Lease[] own = new Lease[1];
      Work<Lease, Object, Exception> work =
          lease -> {
            own[0] = lease;
            return wait.call();
          };
      var failure = assertThrows(Exception.class, () -> client.withLock(name, LONG, work));
      assertFalse(failure instanceof HoldfastException, failure.toString());
      assertStillTaken();
      runOut(own[0]);
    }
  }

  @Test
  void aLeaderWhoseWaitHasTimedOutDoesNotStandAgain() throws Exception {
    assertThrows(
        TimeoutException.class,
        () -> client.lead(name, "me", LONG, term -> task.get(1, MILLISECONDS)));
    assertStillTaken();
  }

  @Test
  void anInterruptedSleepOrAcquireHasLeftNothingRunning() throws Exception {
    LockOptions once = LONG.withWait(Duration.ZERO);
    Callable<Lease> sleep =
        () -> {
          Thread.sleep(1_000_000);
          return null;
        };
    for (Callable<?> wait : List.of(sleep, () -> client.acquire(prefix + "other"))) {
      assertThrows(
          InterruptedException.class, () -> client.withLock(name, once, own -> interrupted(wait)));
    }
    assertTrue(rival.tryAcquire(name).isPresent());
  }
}
