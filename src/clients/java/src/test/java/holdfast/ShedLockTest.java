package holdfast;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofMinutes;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.Test;

/** What ShedLock demands of a provider, and what is particular to this one. */
class ShedLockTest extends Site {
  private static final Duration MOST = ofMinutes(10);
  private final HoldfastLockProvider provider = new HoldfastLockProvider(client);

  private LockConfiguration job(String lock, Duration most, Duration least) {
    return new LockConfiguration(Instant.now(), lock, most, least);
  }

  private Optional<SimpleLock> lock(Duration most, Duration least) {
    return provider.lock(job(name, most, least));
  }

  /** Takes the lock as soon as it is free, and returns the ms since {@code began}. */
  private long freeAfter(long began) throws InterruptedException {
    rival.acquire(name, LONG).release();
    return (System.nanoTime() - began) / Clock.MS;
  }

  @Test
  void itIsNotReentrantAndIsFreeRightAfterUnlock() {
    for (int round = 0; round < 3; round++) {
      SimpleLock lock = lock(MOST, ZERO).orElseThrow();
      assertTrue(lock(MOST, ZERO).isEmpty());
      assertEquals(rival.get(name).holders().get(0).token(), provider.lease(name).token());
      lock.unlock();
      assertThrows(IllegalStateException.class, lock::unlock);
      assertThrows(IllegalStateException.class, () -> provider.lease(name));
    }
  }

  @Test
  void itExpiresWithoutRenewalAndCannotBeExtendedThen() throws Exception {
    long began = System.nanoTime();
    SimpleLock overrun = lock(Duration.ofSeconds(1), ZERO).orElseThrow();
    Lease old = provider.lease(name);
    assertTrue(freeAfter(began) >= 990);
    assertTrue(inThread(() -> lock(MOST, ZERO)).get().isPresent());
    assertEquals(old.token(), provider.lease(name).token(), "it sees the next run's token");
    assertTrue(overrun.extend(MOST, ZERO).isEmpty());
    assertEquals(1, rival.get(name).holders().size());
  }

  @Test
  void anExtensionJustBeforeTheEndDoesNotFreeTheLock() {
    SimpleLock lock = lock(MOST, ZERO).orElseThrow();
    provider.lease(name).hold.deadline = Clock.now();
    assertTrue(lock.extend(MOST, ZERO).isEmpty());
    assertTrue(rival.tryAcquire(name).isEmpty());
  }

  @Test
  void aJumpOfTheWallClockDoesNotFreeTheLockOfARunningJob() {
    Instant beforeTheJump = Instant.now().minus(MOST);
    SimpleLock lock = provider.lock(new LockConfiguration(beforeTheJump, name, MOST, ZERO)).get();
    assertTrue(lock.extend(MOST, ZERO).isEmpty());
    assertTrue(rival.tryAcquire(name).isEmpty());
  }

  @Test
  void aLockOfTwoMillisecondsIsGrantedButNotExtended() throws Exception {
    SimpleLock lock = lock(ofMillis(2), ZERO).orElseThrow();
    Thread.sleep(5);
    assertTrue(lock.extend(MOST, ZERO).isEmpty());
    assertTrue(lock(MOST, ZERO).isPresent());
  }

  @Test
  void aMinimumHoldOutlastsTheUnlockAndTheProcess() {
    lock(MOST, MOST).orElseThrow().unlock();
    client.close();
    assertTrue(rival.tryAcquire(name).isEmpty());
  }

  @Test
  void extensionsRepeatAndCanSetAMinimumHold() throws Exception {
    SimpleLock lock = lock(MOST, ZERO).orElseThrow();
    for (int round = 2; round < 5; round++) {
      SimpleLock used = lock;
      lock = used.extend(MOST.multipliedBy(round), ZERO).orElseThrow();
      assertThrows(IllegalStateException.class, used::unlock);
      Duration left = rival.get(name).holders().get(0).expiresIn();
      assertTrue(left.compareTo(MOST.multipliedBy(round - 1)) > 0);
    }
    long began = System.nanoTime();
    lock.extend(MOST, ofMillis(500)).orElseThrow().unlock();
    assertTrue(freeAfter(began) >= 490);
  }

  @Test
  void eightThreadsSpinOnTwoCounters() throws Exception {
    int[] counters = new int[2];
    List<Task<Integer>> tasks = new ArrayList<>();
    for (int thread = 0; thread < 8; thread++) {
      int at = thread % 2;
      tasks.add(
          inThread(
              () -> {
                for (int done = 0; done < 20; ) {
                  Optional<SimpleLock> lock = provider.lock(job(name + at, MOST, ZERO));
                  if (lock.isPresent()) {
                    int read = counters[at];
                    Thread.sleep(1);
                    counters[at] = read + 1;
                    lock.get().unlock();
                    done++;
                  }
                }
                return at;
              }));
    }
    for (Task<Integer> task : tasks) {
      task.get();
    }
    assertEquals(List.of(80, 80), List.of(counters[0], counters[1]));
  }

  @Test
  void aCloseWaitsForAJobButNeverReleasesIt() throws Exception {
    HoldfastClient own = connect(builder(NODE).drainTimeout(ofMillis(300)));
    SimpleLock lock = new HoldfastLockProvider(own).lock(job(name, MOST, ZERO)).orElseThrow();
    long began = System.nanoTime();
    own.close();
    assertTrue(System.nanoTime() - began >= 290 * Clock.MS);
    lock.unlock();
    assertFalse(rival.get(name).holders().isEmpty());
  }

  @Test
  void aTryWithAnUnknownOutcomeIsGivenBackAsUnused() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient own = connect(relay.builder());
    relay.losesReplies = true;
    var far = new HoldfastLockProvider(own);
    Task<LockException> trying =
        inThread(() -> assertThrows(LockException.class, () -> far.lock(job(name, MOST, MOST))));
    until("the grant", () -> !rival.get(name).holders().isEmpty());
    own.state.scheduler.run(() -> own.state.tick(Clock.now() + PATIENCE.toNanos()));
    assertTrue(((HoldfastException) trying.get().getCause()).isOutcomeUnknown());
    relay.cut();
    relay.heal();
    until("a free lock", () -> rival.tryAcquire(name).isPresent());
  }

  @Test
  void aLimitIsNamed() throws Exception {
    assertNames("24 hours", () -> lock(Duration.ofHours(25), ZERO));
    holdfast(NODE, "policy", "set", prefix, "--hold-max", "15m");
    assertNames("900000 ms", () -> lock(ofMinutes(20), ofMinutes(1)));
    untilFree();
    SimpleLock lock = lock(MOST, ZERO).orElseThrow();
    assertNames("900000 ms", () -> lock.extend(ofMinutes(20), ZERO));
    lock.unlock();
  }

  private static void assertNames(String limit, Runnable call) {
    String message = assertThrows(LockException.class, call::run).getMessage();
    assertTrue(message.contains(limit), message);
  }
}
