package holdfast;

import static java.util.concurrent.TimeUnit.DAYS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class ReadWriteLockTest extends Site {
  private static final LockOptions SHARED = LONG.withShared();

  private final FencedLock read = client.readWriteLock(name, LONG).readLock();
  private final FencedLock write = client.readWriteLock(name, LONG).writeLock();

  private static long pass(FencedLock lock) {
    lock.lock();
    try {
      return lock.token();
    } finally {
      lock.unlock();
    }
  }

  @Test
  void aReaderEntersAgainBesideAWaitingWriterAndANewReaderDoesNot() throws Exception {
    assertTrue(read.tryLock());
    assertTrue(inThread(() -> pass(read)).get() > read.token());
    var writer = rival.acquireAsync(name, LONG);
    untilQueued(1);
    assertEquals(read.token(), pass(read));
    assertFalse(inThread(read::tryLock).get());
    assertStillTaken();
    read.unlock();
    assertTrue(writer.get().isHeld());
  }

  @Test
  void aWriterReadsAndEntersThePlainLockWithItsToken() {
    assertTrue(write.tryLock());
    assertFalse(read.isHeldByCurrentThread());
    assertThrows(IllegalMonitorStateException.class, read::unlock);
    assertThrows(IllegalMonitorStateException.class, read::token);
    assertEquals(write.token(), pass(read));
    assertEquals(write.token(), pass(client.lock(name)));
    assertTrue(rival.tryAcquire(name, SHARED).isEmpty());
    write.unlock();
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void aDowngradeKeepsTheTokenAndLetsInReadersButNoWriter() throws Exception {
    assertTrue(write.tryLock());
    long token = write.token();
    var reader = rival.acquireAsync(name, SHARED);
    untilQueued(1);
    var writer = rival.acquireAsync(name, LONG);
    untilQueued(2);
    assertTrue(read.tryLock());
    assertEquals(token, pass(write));
    assertEquals(2, rival.get(name).waiters());
    write.unlock();
    reader.get().release();
    assertEquals(1, rival.get(name).waiters());
    assertEquals(token, read.token());
    assertEquals(Mode.SHARED, read.lease().mode());
    assertFalse(write.isHeldByCurrentThread());
    assertCode("DEADLOCK", write::lock);
    read.unlock();
    assertTrue(writer.get().token() > token);
  }

  @Test
  void aReaderThatAsksToWriteIsRefusedAndKeepsItsLock() throws Exception {
    assertTrue(read.tryLock());
    assertCode("DEADLOCK", write::lock);
    assertCode("DEADLOCK", write::lockInterruptibly);
    assertCode("DEADLOCK", write::tryLock);
    assertCode("DEADLOCK", () -> write.tryLock(1, DAYS));
    assertCode("DEADLOCK", client.lock(name)::lock);
    assertThrows(IllegalMonitorStateException.class, write::unlock);
    assertStillTaken();
    read.unlock();
    assertTrue(pass(write) > 0);
  }

  @Test
  void aLossBeforeADowngradeIsReportedByTheReadLock() throws Exception {
    assertTrue(write.tryLock());
    assertTrue(read.tryLock());
    force(name);
    write.unlock();
    assertFalse(read.isHeldByCurrentThread());
    assertThrows(LockLostException.class, read::unlock);
    assertTrue(pass(write) > 0);
  }

  @Test
  void aDowngradeThatTimesOutKeepsTheLockAndGoesOnInTheBackground() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    FencedReadWriteLock far = own.readWriteLock(name, LONG);
    var lease = new CompletableFuture<Lease>();
    Task<Boolean> downgraded =
        inThread(
            () -> {
              assertTrue(far.writeLock().tryLock() && far.readLock().tryLock());
              relay.cut();
              lease.complete(far.readLock().lease());
              far.writeLock().unlock();
              return far.readLock().isHeldByCurrentThread();
            });
    until("the downgrade", () -> lease.get().mode() == Mode.SHARED);
    until(
        "the timeout",
        () -> {
          outlast(own, PATIENCE.plus(Duration.ofSeconds(1)));
          return downgraded.result().isDone();
        });
    assertTrue(rival.tryAcquire(name, SHARED).isEmpty());
    relay.heal();
    rival.acquire(name, SHARED).release();
    assertTrue(downgraded.get());
    lease.get().verify();
  }

  @SuppressWarnings("LockNotBeforeTry")
  private void loseInALoopOfReads() {
    assertTrue(write.tryLock());
    for (int round = 0; round < 2; round++) {
      try {
        read.lock();
        assertEquals(0, round, "the old block has got a new token");
        lose(read.lease());
        try {
          write.lock();
        } finally {
          try {
            write.unlock();
          } finally {
            read.unlock();
          }
        }
      } catch (LeaseLostException | LockLostException refused) {
        // The program goes on with its next item.
      }
    }
    assertThrows(LockLostException.class, write::unlock);
  }

  @Test
  void aRefusedWritersUnlockGivesTheReadsInsideTheOldBlockNoNewToken() {
    loseInALoopOfReads();
    assertTrue(pass(write) > 0);
  }

  @Test
  void aDowngradeGoesToTheShardOfItsName() throws Exception {
    holdfast(given("SHARDS"), "shard", "move", prefix, "--to", "s1");
    HoldfastClient own = connect(builder(given("SHARDS")));
    FencedReadWriteLock lock = own.readWriteLock(name, LONG);
    assertTrue(lock.writeLock().tryLock() && lock.readLock().tryLock());
    lock.writeLock().unlock();
    assertTrue(own.tryAcquire(name, SHARED).isPresent());
    lock.readLock().unlock();
  }
}
