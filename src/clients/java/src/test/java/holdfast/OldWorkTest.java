package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;

/** After a loss, {@code lock()} gives no new token where the old work may still run. */
@SuppressWarnings("LockNotBeforeTry")
class OldWorkTest extends Site {
  private final FencedLock lock = client.lock(name, LONG);
  private final List<String> outcomes = new ArrayList<>();
  private boolean hasGuard;
  private long mark;
  private long balance;

  private long guarded(long token) {
    if (hasGuard && token < mark) {
      throw new SecurityException("a stale token");
    }
    mark = Math.max(mark, token);
    return balance;
  }

  private void write(long next) {
    guarded(lock.token());
    balance = next;
    outcomes.add("booked");
  }

  private void loseToADeposit() throws InterruptedException {
    lose(lock.lease());
    try (Lease theirs = rival.acquire(name, LONG)) {
      balance = guarded(theirs.token()) + 100;
    }
  }

  private void enter() {
    lock.lock();
  }

  private void leave() {
    try {
      lock.unlock();
    } catch (IllegalMonitorStateException lost) {
      // A service logs this.
    }
  }

  private void bookInline(boolean loses) throws InterruptedException {
    enter();
    try {
      long read = guarded(lock.token());
      if (loses) {
        loseToADeposit();
      }
      for (int item = 1; item <= 3; item++) {
        try {
          enter();
          write(read + item);
        } catch (LeaseLostException refused) {
          outcomes.add("refused");
        } finally {
          leave();
        }
      }
    } finally {
      leave();
    }
    enter(); // Every lock has had its unlock.
    leave();
  }

  @Test
  void anInlineBlockGetsNoNewTokenAfterTheUnlockOfARefusedOne() throws Exception {
    hasGuard = true;
    bookInline(true);
    assertEquals(List.of("refused", "refused", "refused"), outcomes);
    assertEquals(100, balance);
    bookInline(false);
    assertEquals(103, balance);
  }

  @Test
  void aLoopLocksAgainAtItsOwnPlaceButItsMethodNowhereElse() {
    for (int round = 0; round < 3; round++) {
      enter();
      try {
        lose(lock.lease());
        assertThrows(LeaseLostException.class, this::enter);
      } finally {
        leave();
      }
      String message = assertThrows(LeaseLostException.class, this::enter).getMessage();
      assertTrue(message.contains("may still run") && message.contains("OldWorkTest"), message);
    }
  }

  private void twoSections(boolean loses) {
    enter();
    leave();
    enter();
    try {
      if (loses) {
        lose(lock.lease());
        assertThrows(LeaseLostException.class, this::enter);
      }
    } finally {
      leave();
    }
  }

  @Test
  void theNextCallOfAMethodLocksAgainInAnEarlierSection() {
    for (boolean loses : new boolean[] {true, false, false}) {
      twoSections(loses);
    }
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  private void inRedissonsIdiom(Work<Lease, ?, RuntimeException> work) throws InterruptedException {
    try {
      lock.lock();
      assertTrue(lock.isHeldByCurrentThread(), "lock() has returned without the lock");
      work.run(lock.lease());
    } catch (LeaseLostException refused) {
      outcomes.add("refused");
    } finally {
      if (lock.isHeldByCurrentThread()) {
        lock.unlock();
      }
    }
  }

  private Void deposit(boolean loses) throws InterruptedException {
    inRedissonsIdiom(
        outer -> {
          long read = guarded(outer.token());
          if (loses) {
            loseToADeposit();
          }
          inRedissonsIdiom(
              inner -> {
                write(read + 1);
                return null;
              });
          return null;
        });
    return null;
  }

  @Test
  void redissonsIdiomOnAPoolThreadIsRefusedAfterALossAndLosesNoDeposit() throws Exception {
    for (boolean guards : new boolean[] {false, true}) {
      hasGuard = guards;
      balance = 0;
      outcomes.clear();
      ExecutorService pool = Executors.newSingleThreadExecutor();
      keep(pool::shutdownNow);
      for (boolean loses : new boolean[] {false, true, false}) {
        pool.submit(() -> deposit(loses)).get();
      }
      deposit(false);
      assertEquals(List.of("booked", "refused", "refused", "booked"), outcomes);
      assertEquals(102, balance);
    }
  }
}
