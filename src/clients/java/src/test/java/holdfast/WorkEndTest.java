package holdfast;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** The exception that ends a block says whether its work had returned. */
class WorkEndTest extends Site {
  private static String loseAndReturn(Lease lease) {
    lose(lease);
    return "stored";
  }

  private static String loseAndCheck(Lease lease) {
    lose(lease);
    lease.check();
    return "stored";
  }

  private static LeaseLostException lossOf(Executable block) {
    return assertThrows(LeaseLostException.class, block);
  }

  private static LeaseLostException failureOf(CompletableFuture<?> block) {
    return (LeaseLostException) assertThrows(CompletionException.class, block::join).getCause();
  }

  @Test
  void workThatReturnsGivesItsResult() {
    for (LeaseLostException lost :
        new LeaseLostException[] {
          lossOf(() -> client.withLock(name, LONG, WorkEndTest::loseAndReturn)),
          failureOf(
              client.withLockAsync(name + 2, LONG, lease -> completedFuture(loseAndReturn(lease))))
        }) {
      assertEquals(WorkEnd.RETURNED, lost.workEnd());
      assertEquals("stored", lost.result());
    }
  }

  @Test
  void workThatThrowsHasNotReturnedEvenIfANestedBlockHas() {
    Work<Lease, String, InterruptedException> nests =
        outer -> client.withLock(name + 3, LONG, WorkEndTest::loseAndReturn);
    for (LeaseLostException lost :
        new LeaseLostException[] {
          lossOf(() -> client.withLock(name, LONG, WorkEndTest::loseAndCheck)),
          lossOf(() -> client.withLock(name + 2, LONG, nests)),
          failureOf(
              client.withLockAsync(
                  name + 4,
                  LONG,
                  outer ->
                      client.withLockAsync(
                          name + 5, LONG, inner -> completedFuture(loseAndReturn(inner)))))
        }) {
      assertEquals(WorkEnd.NOT_RETURNED, lost.workEnd());
      assertNull(lost.result());
    }
  }

  @Test
  void norHasItIfAFutureHasWrappedTheExceptionOfTheNestedBlock() {
    Work<Lease, String, Exception> awaits =
        outer ->
            client.withLockAsync(name + 2, LONG, own -> completedFuture(loseAndReturn(own))).get();
    var wrapped = assertThrows(ExecutionException.class, () -> client.withLock(name, LONG, awaits));
    assertEquals(WorkEnd.NOT_RETURNED, ((LeaseLostException) wrapped.getCause()).workEnd());
  }

  @Test
  void aCloseAndAnUnlockDoNotKnow() throws Exception {
    Lease lease = client.acquire(name, LONG);
    lose(lease);
    assertEquals(WorkEnd.UNKNOWN, lossOf(lease::close).workEnd());
    FencedLock lock = client.lock(name + 2, LONG);
    lock.lockInterruptibly();
    lose(lock.lease());
    assertEquals(WorkEnd.UNKNOWN, assertThrows(LockLostException.class, lock::unlock).workEnd());
  }
}
