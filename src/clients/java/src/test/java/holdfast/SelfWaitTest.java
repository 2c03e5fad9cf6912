package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A thread that would wait for its own block is refused as soon as it is queued. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SelfWaitTest extends Site {
  private static final LockOptions SHARED = LONG.withShared();

  private interface Block {
    Object around(Callable<?> body) throws Exception;
  }

  private final String other = prefix + "other";

  SelfWaitTest() {
    client.state.scheduler.run(() -> client.state.scanAt = Clock.NEVER);
  }

  private Block withLock(LockOptions options) {
    return body -> client.withLock(name, options, lease -> body.call());
  }

  private Block set(LockOptions options) {
    return body -> {
      client.acquireAll(List.of(other, name), options).release();
      return null;
    };
  }

  private static Block locked(FencedLock lock) {
    return body -> {
      lock.lock();
      try {
        return body.call();
      } finally {
        lock.unlock();
      }
    };
  }

  private Block reading() {
    return locked(client.readWriteLock(name, LONG).readLock());
  }

  private Block leading() {
    return body -> client.lead(name, "me", LONG, lease -> body.call());
  }

  private void assertRefused(Block outer, Block... inners) throws Exception {
    outer.around(
        () -> {
          for (Block inner : inners) {
            assertCode("DEADLOCK", () -> inner.around(() -> null));
          }
          assertStillTaken();
          return null;
        });
  }

  /** Another client asks to write once the block is entered, and gets the lock after it. */
  private Block besideAWriter(Block outer) {
    return body -> {
      List<Task<Lease>> writer = new ArrayList<>();
      outer.around(
          () -> {
            writer.add(inThread(() -> rival.acquire(name, LONG)));
            untilQueued(1);
            return body.call();
          });
      writer.get(0).get().release();
      return null;
    };
  }

  @Test
  void noKindOfBlockWaitsForAnother() throws Exception {
    Block lock = locked(client.lock(name, LONG));
    for (Block outer : List.of(withLock(LONG), leading())) {
      assertRefused(outer, lock, reading(), withLock(LONG), withLock(SHARED), set(LONG), leading());
    }
    assertRefused(lock, withLock(LONG), withLock(SHARED), set(SHARED), leading());
    assertRefused(reading(), withLock(LONG), set(LONG));
    assertRefused(withLock(SHARED), lock, withLock(LONG));
  }

  @Test
  void aNestedReaderDoesNotWaitBehindAWriterOfAnotherClient() throws Exception {
    assertRefused(besideAWriter(withLock(SHARED)), withLock(SHARED), reading());
    assertRefused(besideAWriter(reading()), withLock(SHARED));
  }

  @Test
  void aBlockDoesNotWaitForItsOwnMaximumHold() throws Exception {
    assertRefused(withLock(LONG.withMaxHold(Duration.ofDays(1))), withLock(LONG));
  }

  @Test
  void aNestedSharedSetWaitsForTheHolderOfItsOtherLock() throws Exception {
    Lease theirs = rival.acquire(other, LONG);
    Task<Lease> reader = inThread(() -> rival.acquire(other, SHARED));
    until("the other reader", () -> rival.get(other).waiters() == 1);
    Task<Object> nested = inThread(() -> reading().around(() -> set(SHARED).around(null)));
    untilQueued(1);
    client.acquire(prefix + "later", LONG).release(); // Its reply follows that of the wait.
    theirs.release();
    assertEquals(null, nested.get());
    reader.get().release();
    assertTrue(rival.tryAcquire(name).isPresent());
  }
}
