package holdfast;

import static java.util.concurrent.TimeUnit.DAYS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;

class FencedLockTest extends Site {
  private final FencedLock lock = client.lock(name, LONG);

  /** Returns the token with which it held the lock, or its negative if it was interrupted. */
  private static long pass(FencedLock lock) {
    lock.lock();
    try {
      return Thread.currentThread().isInterrupted() ? -lock.token() : lock.token();
    } finally {
      lock.unlock();
    }
  }

  @Test
  void aThreadEntersAgainThroughAnyObjectAndSendsNothing() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    FencedLock outer = own.lock(name, LONG);
    FencedLock inner = own.namespace(prefix).lock("lock");
    assertTrue(outer.tryLock());
    relay.cut();
    assertEquals(outer.token(), pass(inner));
    assertTrue(inner.isHeldByCurrentThread());
    relay.heal();
    assertFalse(inThread(outer::tryLock).get());
    var other = assertThrows(ExecutionException.class, inThread(outer::token)::get);
    assertInstanceOf(IllegalMonitorStateException.class, other.getCause());
    inner.unlock();
    assertThrows(IllegalMonitorStateException.class, outer::unlock);
    assertThrows(UnsupportedOperationException.class, outer::newCondition);
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  private long enterTwiceAndLose() throws Exception {
    assertTrue(lock.tryLock());
    assertTrue(lock.tryLock());
    long token = lock.token();
    takeAway(lock.lease());
    assertFalse(lock.isHeldByCurrentThread());
    assertThrows(LeaseLostException.class, lock::lock);
    assertThrows(LeaseLostException.class, lock::tryLock);
    assertThrows(LeaseLostException.class, lock::lockInterruptibly);
    assertThrows(LeaseLostException.class, () -> lock.tryLock(1, DAYS));
    assertThrows(LockLostException.class, lock::unlock);
    assertThrows(LockLostException.class, lock::unlock);
    return token;
  }

  @Test
  void afterALossEnteringThrowsAndEachUnlockLowersTheCount() throws Exception {
    long token = enterTwiceAndLose();
    assertTrue(pass(lock) > token);
  }

  private long skipTheUnlockAtFirst() {
    assertTrue(lock.tryLock());
    long token = lock.token();
    lose(lock.lease());
    assertFalse(lock.isHeldByCurrentThread());
    String message = assertCode("LEASE_EXPIRED", lock::lock).getMessage();
    assertTrue(message.contains("unlock()") && message.contains("FencedLockTest.java"), message);
    assertEquals(token, lock.token());
    assertThrows(LockLostException.class, lock::unlock);
    return token;
  }

  @Test
  void aThreadThatSkippedItsUnlockAfterALossIsToldSoUntilItUnlocks() {
    long token = skipTheUnlockAtFirst();
    assertTrue(pass(lock) > token);
  }

  @SuppressWarnings("LockNotBeforeTry")
  private void lockInsideTry() {
    try {
      lock.lock();
    } finally {
      lock.unlock();
    }
  }

  @Test
  void theUnlockOfARefusedAttemptDoesNotEndTheOuterBlock() {
    assertTrue(lock.tryLock());
    long token = lock.token();
    lose(lock.lease());
    for (int attempt = 0; attempt < 3; attempt++) {
      assertThrows(LockLostException.class, this::lockInsideTry);
      assertEquals(token, lock.token());
    }
    assertThrows(LockLostException.class, lock::unlock);
    assertTrue(pass(lock) > token);
  }

  private void lockThroughHelpers() {
    try {
      callOf(lock::lock);
    } finally {
      callOf(lock::unlock);
    }
  }

  private void lockAgainBeforeTheUnlock() {
    try {
      lock.lock();
    } finally {
      assertThrows(LeaseLostException.class, () -> pass(lock));
      lock.unlock();
    }
  }

  private static void callOf(Runnable method) {
    method.run();
  }

  private long loseAroundHelpers() {
    callOf(lock::lock);
    long token = lock.token();
    lose(lock.lease());
    for (int attempt = 0; attempt < 2; attempt++) {
      assertThrows(LockLostException.class, this::lockThroughHelpers);
      assertThrows(LockLostException.class, this::lockAgainBeforeTheUnlock);
      assertEquals(token, lock.token());
    }
    assertThrows(LockLostException.class, () -> callOf(lock::unlock));
    return token;
  }

  @Test
  void norDoesItThroughHelpersOrAfterAnotherRefusal() {
    long token = loseAroundHelpers();
    assertTrue(pass(lock) > token);
  }

  @Test
  void norDoesItEndOneOfTwoEntriesOfAMethod() {
    assertTrue(lock.tryLock());
    assertTrue(lock.tryLock());
    long token = lock.token();
    lose(lock.lease());
    assertThrows(LockLostException.class, this::lockInsideTry);
    assertThrows(LockLostException.class, lock::unlock);
    assertEquals(token, lock.token());
    assertThrows(LockLostException.class, lock::unlock);
    assertTrue(pass(lock) > token);
  }

  private void lockInterruptiblyInsideTry() throws InterruptedException {
    try {
      lock.lockInterruptibly();
    } finally {
      lock.unlock();
    }
  }

  @Test
  void norDoesItIfTheInterruptOfALossHasEndedTheAttempt() {
    assertTrue(lock.tryLock());
    long token = lock.token();
    lose(lock.lease());
    Thread.currentThread().interrupt();
    assertThrows(LockLostException.class, this::lockInterruptiblyInsideTry);
    assertEquals(token, lock.token());
  }

  private void nestInAnotherBlock() {
    lock.lock();
    try {
      nestInOneMethod();
    } finally {
      lock.unlock();
    }
  }

  private void nestInOneMethod() {
    lock.lock();
    try {
      lose(lock.lease());
      lock.lock();
      try {
        fail("it has entered a lost lock");
      } finally {
        lock.unlock();
      }
    } finally {
      lock.unlock();
    }
  }

  private void nestInOneHelper(boolean isOuter) {
    lock.lock();
    try {
      lose(lock.lease());
      if (isOuter) {
        nestInOneHelper(false);
      }
    } finally {
      lock.unlock();
    }
  }

  @Test
  void blocksThatLockBeforeTheirTryLeaveTheThreadAbleToLock() {
    assertThrows(LockLostException.class, this::nestInOneMethod);
    assertTrue(pass(lock) > 0);
    assertThrows(LockLostException.class, this::nestInAnotherBlock);
    assertTrue(pass(lock) > 0);
    assertThrows(LockLostException.class, () -> nestInOneHelper(true));
    assertTrue(pass(lock) > 0);
  }

  @Test
  void anUnlockReportsALossThatOnlyTheClusterKnew() throws Exception {
    assertTrue(lock.tryLock());
    force(name);
    assertThrows(LockLostException.class, lock::unlock);
  }

  @Test
  void lockKeepsItsPlaceThroughAnInterruptAndAnOutage() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    Lease ahead = rival.acquire(name, LONG);
    Task<Long> first = inThread(() -> pass(own.lock(name, LONG)));
    untilQueued(1);
    Task<Long> second = inThread(() -> pass(lock));
    untilQueued(2);
    first.thread().interrupt();
    relay.cut();
    until("an attempt", () -> relay.connections.get() > 2);
    relay.heal();
    ahead.release();
    assertTrue(first.get() < 0, "the interrupt was lost");
    assertTrue(-first.get() < second.get());
  }

  @Test
  void anUnreachableClusterFailsATryButNotAnUnlimitedWait() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient[] own = new HoldfastClient[1];
    until("a client", () -> (own[0] = hasty(relay)) != null);
    FencedLock far = own[0].lock(name, LONG);
    relay.cut();
    Task<Long> waiting = inThread(() -> pass(far));
    assertThrows(UnavailableException.class, far::tryLock);
    assertThrows(UnavailableException.class, () -> far.tryLock(1, MILLISECONDS));
    var error = assertThrows(UnavailableException.class, () -> own[0].acquire(name));
    assertTrue(error.getMessage().contains("localhost:"), error.getMessage());
    relay.heal();
    assertTrue(waiting.get() > 0);
  }

  /** Returns null if this machine was too slow for its timeout. */
  private HoldfastClient hasty(Relay relay) {
    try {
      return connect(relay.builder().timeout(Duration.ofMillis(300)));
    } catch (UnavailableException slow) {
      return null;
    }
  }

  @Test
  void aTimedTryTakesAnyDuration() throws Exception {
    Lease ahead = rival.acquire(name, LONG);
    for (long time : new long[] {Long.MIN_VALUE, 0, 20}) {
      assertFalse(lock.tryLock(time, MILLISECONDS));
    }
    for (long days : new long[] {2, Long.MAX_VALUE}) {
      Task<Boolean> waiting = inThread(() -> lock.tryLock(days, DAYS));
      untilQueued(1);
      waiting.thread().interrupt();
      var error = assertThrows(ExecutionException.class, waiting::get);
      assertInstanceOf(InterruptedException.class, error.getCause());
      untilQueued(0);
    }
    holdfast(NODE, "policy", "set", prefix, "--wait-max", "50ms");
    long began = System.nanoTime();
    assertFalse(lock.tryLock(300, MILLISECONDS));
    assertTrue(System.nanoTime() - began >= 290 * Clock.MS, "the policy has cut the wait short");
    Task<Long> waiting = inThread(() -> pass(lock));
    long revision = rival.get(name).revision();
    until("several waits", () -> rival.get(name).revision() > revision + 4);
    ahead.release();
    assertTrue(waiting.get() > ahead.token());
  }

  @Test
  void aThousandWaitingThreadsShareOneConnection() throws Exception {
    Relay relay = keep(new Relay());
    FencedLock shared = connect(relay.builder()).lock(name, LONG);
    Lease ahead = rival.acquire(name, LONG);
    List<Task<Long>> tasks = new ArrayList<>();
    for (int at = 0; at < 1_000; at++) {
      tasks.add(inThread(() -> pass(shared)));
    }
    untilQueued(1_000);
    ahead.release();
    for (Task<Long> task : tasks) {
      assertTrue(task.get() > ahead.token());
    }
    assertEquals(1, relay.used.get());
  }

  @Test
  void aHundredThousandNamesLeaveTheHeapFlatBesideALongWait() throws Exception {
    Lease ahead = rival.acquire(name, LONG);
    CompletableFuture<Lease> waiting = client.acquireAsync(name, LONG);
    untilQueued(1);
    lockOnce("warm", 20);
    long before = usedHeap();
    lockOnce("name", 1_000);
    long growth = usedHeap() - before;
    assertTrue(growth < 1 << 20, "the heap has grown by " + growth + " bytes");
    ahead.release();
    assertTrue(waiting.get().isHeld());
  }

  private void lockOnce(String stem, int each) throws Exception {
    List<Task<Void>> tasks = new ArrayList<>();
    for (int thread = 0; thread < 100; thread++) {
      String own = prefix + stem + thread + "/";
      tasks.add(
          inThread(
              () -> {
                for (int at = 0; at < each; at++) {
                  pass(client.lock(own + at, LONG));
                }
                return null;
              }));
    }
    for (Task<Void> task : tasks) {
      task.get();
    }
  }

  private static long usedHeap() {
    System.gc();
    return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
  }
}
