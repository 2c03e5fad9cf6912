package holdfast;

import static holdfast.UsersProgram.SEEDS_OF_ALL_FORMS;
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
 * if it gets the lock. Every deposit that the store has accepted must be in its balance, and a
 * correct program must then be able to deposit again.
 *
 * <p>This also runs with the client of 0.6.0 and its {@code Site}, so it uses nothing newer.
 */
@Timeout(1_200)
class UsersProgramsTest extends Site {
  private static final long SEEDS = Long.parseLong(given("SEEDS"));

  private boolean hasReadLock;

  private enum Fault {
    NONE,
    LOSS,
    CANCEL,
    COLLECTION,
    CLOSE
  }

  /** One run of a program, and the store in which it deposits. */
  private final class Run implements UsersProgram.World {
    private final HoldfastClient own = builder(NODE).connect();
    private final UsersProgram program;
    private final String lock;
    private final Fault fault;
    private final boolean checksTokens;
    private int stepsToFault;
    private long mark;
    private long balance;
    private long accepted;

    Run(UsersProgram program, String lock, Fault fault, int step, boolean checksTokens) {
      own.state.closing.stopTime = 0;
      this.program = program;
      this.lock = lock;
      this.fault = fault;
      this.checksTokens = checksTokens;
      stepsToFault = step;
    }

    @Override
    public void step() throws Exception {
      if (stepsToFault-- == 0) {
        // The client may interrupt the program's thread.
        Task<Void> task = inThread(this::strike);
        Uninterruptibly.await(
            () -> {
              task.thread().join();
              return null;
            });
        task.get();
      }
    }

    private Void strike() throws Exception {
      switch (fault) {
        case NONE -> {}
        case LOSS -> loseAll(own);
        case CANCEL -> program.cancel();
        case COLLECTION -> collect(own);
        case CLOSE -> own.close();
      }
      var theirs = fault == Fault.LOSS ? rival.acquire(lock) : rival.tryAcquire(lock).orElse(null);
      if (theirs != null) {
        balance = read(theirs.token()) + 100;
        accepted += 100;
        theirs.release();
      }
      return null;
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
    letTtlPass(own);
  }

  private static void letTtlPass(HoldfastClient own) {
    own.state.scheduler.run(
        () -> List.copyOf(own.state.kept).forEach(hold -> hold.reviewKept(Clock.NEVER - 1)));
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
      var program = new UsersProgram(seed, hasReadLock);
      for (int step = 0; isChosen.test(program.outer); step++, faults++) {
        Run run =
            new Run(
                program,
                name + fault + seed + "/" + step,
                fault,
                step,
                hasGuard.test(program.outer));
        String what = "seed %d, %s at step %d: %s".formatted(seed, fault, step, program);
        try (run.own) {
          if (!strikes(run, what)) {
            break;
          }
        }
      }
    }
    assertTrue(faults > 0);
  }

  /** Returns false if the program has no such step. Both rounds lock at the same place. */
  private static boolean strikes(Run run, String what) throws Exception {
    boolean canRepeat = run.program.isCorrect() && run.fault != Fault.CLOSE;
    for (int round = 0; round < (canRepeat ? 2 : 1); round++) {
      long before = run.balance;
      run.program.run(run.own, run.lock, run);
      assertEquals(run.accepted, run.balance, "a deposit is lost; " + what);
      if (run.stepsToFault >= 0) {
        assertEquals(1, run.balance, what);
        return false;
      } else if (round == 1) {
        assertEquals(before + 1, run.balance, "it cannot lock again; " + what);
      }
      if (canRepeat) {
        until("the lease to end", () -> run.own.state.scheduler.get(run.own.state.holds::isEmpty));
      }
      letTtlPass(run.own);
    }
    return true;
  }

  @Test
  void noWorkRunsWithoutItsLock() throws Exception {
    check(Fault.NONE, SEEDS_OF_ALL_FORMS, form -> !form.isReentrant(), form -> false);
  }

  @Test
  void noCancellationFreesALockUnderAThreadEvenWithoutAGuard() throws Exception {
    check(Fault.CANCEL, SEEDS_OF_ALL_FORMS, Form::hasThread, form -> false);
  }

  @Test
  void noProgramWritesOldDataWithANewToken() throws Exception {
    check(Fault.LOSS, SEEDS, form -> !form.dropsItsLease(), form -> true);
  }

  @Test
  void norDoesOneWithAReadWriteLock() throws Exception {
    hasReadLock = true;
    check(Fault.LOSS, SEEDS, Form::isReentrant, form -> true);
  }

  @Test
  void noWriterGetsIntoAReadWriteLockEvenWithoutAGuard() throws Exception {
    hasReadLock = true;
    check(Fault.NONE, SEEDS / 3, Form::isReentrant, form -> false);
    check(Fault.CLOSE, SEEDS / 3, Form::isReentrant, form -> false);
  }

  @Test
  void noCollectionFreesALockEvenWithoutAGuard() throws Exception {
    check(
        Fault.COLLECTION,
        SEEDS_OF_ALL_FORMS,
        form -> !form.isReentrant() && !form.hasThread(),
        form -> false);
  }

  @Test
  void aCloseFreesNoLockEvenWithoutAGuard() throws Exception {
    check(Fault.CLOSE, Math.max(SEEDS_OF_ALL_FORMS, SEEDS / 3), form -> true, form -> false);
  }
}
