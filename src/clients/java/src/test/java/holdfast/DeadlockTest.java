package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The search for waits that the blocks of a client's threads keep from ever ending. */
@Timeout(60)
class DeadlockTest extends Site {
  private static final LockOptions SHARED = LONG.withShared();

  private String outcome(Callable<?> call) throws Exception {
    try {
      call.call();
      return "granted";
    } catch (HoldfastException error) {
      return error.code();
    }
  }

  private String lock(String lock, LockOptions options) throws Exception {
    return outcome(() -> client.withLock(lock, options, lease -> null));
  }

  private Task<String> nest(LockOptions outer, LockOptions inner) {
    return inThread(() -> client.withLock(name, outer, lease -> lock(name, inner)));
  }

  private void search() {
    client.state.scheduler.run(() -> Deadlocks.refuseAll(client.state));
  }

  /** The search is not left to its timer. */
  private String end(Task<String> task) throws Exception {
    until(
        "the end of the wait",
        () -> {
          search();
          return task.result().isDone();
        });
    return task.get();
  }

  private void assertWaits(int count) throws Exception {
    untilQueued(count);
    client.acquire(prefix + "later", LONG).release(); // Its reply follows those of the waits.
    search();
    assertEquals(count, client.state.scheduler.get(client.state.acquires::size));
  }

  @Test
  void aNestedAcquireThatDoesNotFitIsRefused() throws Exception {
    assertEquals("DEADLOCK", nest(LONG, LONG).get());
    assertEquals("DEADLOCK", end(nest(LONG, SHARED)));
    assertEquals("DEADLOCK", end(nest(SHARED, LONG)));
    assertEquals("DEADLOCK", end(nest(LONG.withPermits(2, 3), LONG.withPermits(2, 3))));
    Callable<?> set = () -> client.acquireAll(List.of(prefix + "other", name), LONG);
    FencedLock lock = client.lock(name, LONG);
    Task<String> inLock =
        inThread(
            () -> {
              lock.lock();
              try {
                return outcome(set);
              } finally {
                lock.unlock();
              }
            });
    assertEquals("DEADLOCK", end(inLock));
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void oneThatFitsIsGrantedAlsoAfterAWait() throws Exception {
    assertEquals("granted", end(nest(SHARED, SHARED)));
    LockOptions one = LONG.withPermits(1, 2);
    Lease theirs = rival.acquire(name, one);
    Task<String> nested = nest(one, one);
    assertWaits(1);
    theirs.release();
    assertEquals("granted", nested.get());
  }

  @Test
  void aWaitThatEndsByItselfIsNotRefused() throws Exception {
    assertEquals("WAIT_TIMEOUT", end(nest(LONG, LONG.withWait(Duration.ofMillis(100)))));
  }

  @Test
  void norIsOneBehindAPlainLeaseOrAReturnedFuture() throws Exception {
    var held = new CompletableFuture<Lease>();
    var future = new CompletableFuture<Void>();
    Task<String> both =
        inThread(
            () -> {
              held.complete(client.acquire(name, LONG));
              var unused = client.withLock(name, LONG, lease -> future);
              return lock(name, LONG);
            });
    assertWaits(1);
    held.get().release();
    until("the future", () -> future.getNumberOfDependents() > 0);
    assertWaits(1);
    future.complete(null);
    assertEquals("granted", both.get());
  }

  @Test
  void aNestedReaderBehindAWriterOfTheSameClientIsRefused() throws Exception {
    var writer = new CompletableFuture<Task<String>>();
    Work<Lease, String, Exception> reads =
        lease -> {
          writer.complete(inThread(() -> lock(name, LONG)));
          assertWaits(1);
          return lock(name, SHARED);
        };
    assertEquals("DEADLOCK", end(inThread(() -> client.withLock(name, SHARED, reads))));
    assertEquals("granted", writer.get().get());
  }

  @Test
  void ofTwoThreadsThatLockInOppositeOrderTheSecondIsRefusedAndNoBystander() throws Exception {
    String other = prefix + "other";
    var tasks = new CompletableFuture<List<Task<String>>>();
    Work<Lease, String, Exception> second =
        lease -> {
          var first = inThread(() -> client.withLock(other, LONG, own -> lock(name, LONG)));
          assertWaits(1);
          tasks.complete(List.of(first, inThread(() -> lock(name, LONG))));
          assertWaits(2);
          return lock(other, LONG);
        };
    assertEquals("DEADLOCK", end(inThread(() -> client.withLock(name, LONG, second))));
    for (Task<String> task : tasks.get()) {
      assertEquals("granted", task.get());
    }
  }
}
