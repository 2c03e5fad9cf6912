package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.UsersProgram.Form;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Runs seeded programs of users with a fault at each step in turn, after which a rival deposits 100
 * if it gets the lock. Every deposit that the store has accepted must be in its balance.
 */
@Timeout(1_200)
class UsersProgramsTest extends Site {
  private static final long SEEDS = Long.parseLong(given("SEEDS"));

  private enum Fault {
    LOSS,
    COLLECTION,
    CLOSE
  }

  /** One run of a program, and the store in which it deposits. */
  private final class Run implements UsersProgram.World {
    private final HoldfastClient own = builder(NODE).connect();
    private final String lock;
    private final Fault fault;
    private final boolean checksTokens;
    private int stepsToFault;
    private long mark;
    private long balance;
    private long accepted;

    Run(String lock, Fault fault, int step, boolean checksTokens) {
      this.lock = lock;
      this.fault = fault;
      this.checksTokens = checksTokens;
      stepsToFault = step;
    }

    @Override
    public void step() throws Exception {
      if (stepsToFault-- != 0) {
        return;
      }
      switch (fault) {
        case LOSS -> loseAll(own);
        case COLLECTION -> collect(own);
        case CLOSE -> own.close();
      }
      var theirs = fault == Fault.LOSS ? rival.acquire(lock) : rival.tryAcquire(lock).orElse(null);
      if (theirs != null) {
        balance = read(theirs.token()) + 100;
        accepted += 100;
        theirs.release();
      }
    }

    @Override
    public long read(long token) {
      if (checksTokens && token < mark) {
        throw new SecurityException("a stale token");
      }
      mark = Math.max(mark, token);
      return balance;
    }

    @Override
    public void write(long token, long next) {
      read(token);
      balance = next;
      accepted++;
    }
  }

  private static void loseAll(HoldfastClient own) {
    own.state.scheduler.run(
        () -> {
          for (Session session : own.state.router.home().sessions.all()) {
            List.copyOf(session.holds).forEach(hold -> hold.review(Clock.NEVER));
          }
        });
  }

  /** The last request is committed after any release that the collection has caused. */
  private void collect(HoldfastClient own) throws InterruptedException {
    System.gc();
    outlast(own, Duration.ofSeconds(1));
    own.acquire(prefix + "later", LONG).release();
  }

  private void check(Fault fault, long seeds, Predicate<Form> isChosen, Predicate<Form> hasGuard)
      throws Exception {
    int faults = 0;
    for (long seed = 0; seed < seeds; seed++) {
      var program = new UsersProgram(seed);
      for (int step = 0; isChosen.test(program.outer); step++, faults++) {
        Run run = new Run(name + seed + "/" + step, fault, step, hasGuard.test(program.outer));
        try (run.own) {
          program.run(run.own, run.lock, run);
        }
        String what = "seed %d, %s at step %d: %s".formatted(seed, fault, step, program);
        assertEquals(run.accepted, run.balance, what);
        if (run.stepsToFault >= 0) {
          assertEquals(1, run.balance, what);
          break;
        }
      }
    }
    assertTrue(faults > 0);
  }

  @Test
  void noProgramWritesOldDataWithANewToken() throws Exception {
    check(Fault.LOSS, SEEDS, form -> !form.dropsItsLease(), form -> true);
  }

  @Test
  void noCollectionFreesALockEvenWithoutAGuard() throws Exception {
    check(Fault.COLLECTION, 16, form -> !form.isReentrant(), form -> false);
  }

  @Test
  void aCloseFreesNoLockOfABlockEvenWithoutAGuard() throws Exception {
    check(Fault.CLOSE, SEEDS / 3, form -> !form.dropsItsLease(), form -> form == Form.RESOURCE);
  }
}
