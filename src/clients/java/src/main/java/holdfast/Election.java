package holdfast;

import holdfast.LockOptions.Terms;
import holdfast.LockedWork.Interrupts;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;

/**
 * One candidate in an election. One thread calls {@link #lead}, and any thread may stop it with
 * {@link #close()}.
 */
public final class Election implements AutoCloseable {
  // Invariant: after close(), no new request is made, and a term that was granted is told to stop.
  // The close never frees the lock itself, so no successor leads before the work has ended.
  private static final long PAUSE_MS = 500;
  private static final String CLOSED = "the election was closed";

  private final ClientState state;
  private final String prefix;
  private final List<String> names;
  private final Terms terms;
  private final AtomicBoolean isRunning = new AtomicBoolean();
  private boolean isClosed;

  /** The newest request and the newest term. Each may be null, or may have ended. */
  private Acquire acquire;

  private Hold hold;

  Election(Namespace namespace, String name, Terms terms) {
    state = namespace.state;
    prefix = namespace.prefix();
    names = List.of(namespace.fullName(name));
    this.terms = terms;
  }

  /**
   * Runs work in the calling thread, in each term of this candidate. A loss interrupts the work.
   * Once that has ended, the candidate stands again, also through an outage.
   *
   * <p>After a close of this election or of its client, this call fails with SHUTTING_DOWN, unless
   * the work returns while it still leads. It fails with BAD_REQUEST if the cluster was replaced.
   *
   * @param <T> the result of the work
   * @param <E> the checked exception of the work
   * @param work what the leader does
   * @return the result of work that ends while it leads; the candidate then resigns
   * @throws E if the work does while it leads
   * @throws InterruptedException if the wait or the work is interrupted, but not by a loss
   */
  public <T, E extends Exception> T lead(Work<Leadership, T, E> work)
      throws E, InterruptedException {
    Checks.given("the work", work);
    SpringTransaction.checkAcquire(names.get(0), terms);
    if (isRunning.getAndSet(true)) {
      throw HoldfastException.badRequest(
          "lead is already running; make an election for each candidate");
    }
    InterruptWitness witness = InterruptWitness.enter();
    try {
      for (Hold won = stand(() -> false); ; won = standAgain(won, witness)) {
        try {
          return LockedWork.run(new Leadership(won, prefix), Interrupts.ON_LOSS_OR_CLOSE, work);
        } catch (InterruptedException interrupted) {
          throw interrupted;
        } catch (Exception failure) {
          if (won.loss() == null || won.isAbandoned) {
            throw failure;
          }
          String message = "standing again for " + names.get(0) + " after " + failure;
          state.scheduler.run(() -> state.scheduler.callbacks.debug(message));
        }
      }
    } finally {
      witness.leave();
      isRunning.set(false);
    }
  }

  /**
   * Leaves the queue, or interrupts the leader's work, and returns at once. The lease is kept until
   * the work has ended. The listeners of its loss are then called, and the lock delay follows.
   */
  @Override
  public void close() {
    state.scheduler.run(
        () -> {
          isClosed = true;
          if (acquire != null) {
            acquire.fail(closed());
          }
          if (hold != null) {
            hold.stopWork(CLOSED);
          }
        });
  }

  private Hold standAgain(Hold lost, InterruptWitness witness) throws InterruptedException {
    long inDoubtSince = state.scheduler.get(lost::inDoubtSince);
    long began = Clock.now();
    while (true) {
      try {
        return stand(() -> witness.hasSeenSince(inDoubtSince));
      } catch (UnavailableException outage) {
        state.scheduler.run(
            () -> acquire.shard().outages.onStalled(began, Clock.now(), () -> outage));
        Thread.sleep(PAUSE_MS);
      }
    }
  }

  /** {@code wasInterrupted} tells of an interrupt whose flag is gone. It can turn true late. */
  private Hold stand(BooleanSupplier wasInterrupted) throws InterruptedException {
    checkInterrupt(wasInterrupted);
    var result = new Result<Hold>(state.scheduler);
    Acquire own = state.scheduler.get(() -> request(result));
    try {
      for (boolean isDone = false; !isDone; checkInterrupt(wasInterrupted)) {
        isDone = result.isDoneWithin(PAUSE_MS * Clock.MS);
      }
      return result.get();
    } catch (InterruptedException interrupted) {
      own.abortFromCaller();
      throw interrupted;
    }
  }

  private Acquire request(Result<Hold> result) {
    state.scheduler.assertLocked();
    if (isClosed) {
      throw closed();
    }
    Thread leader = state.scheduler.caller();
    Acquire.Listener listener =
        (granted, error) -> {
          hold = granted;
          if (granted != null) {
            granted.beginWork(leader);
          }
          result.settle(granted, error);
        };
    acquire = state.acquire(names, terms, true, listener);
    acquire.blocked = leader;
    return acquire;
  }

  private static void checkInterrupt(BooleanSupplier wasInterrupted) throws InterruptedException {
    if (Thread.interrupted() || wasInterrupted.getAsBoolean()) {
      throw new InterruptedException();
    }
  }

  private static HoldfastException closed() {
    return HoldfastException.of("SHUTTING_DOWN", CLOSED, false);
  }
}
