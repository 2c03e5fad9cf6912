package holdfast;

import static holdfast.HoldfastException.badRequest;

import holdfast.LockOptions.Terms;
import holdfast.LockedWork.Interrupts;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * The locks under a prefix. A {@link HoldfastClient} is the namespace with the empty prefix.
 *
 * <p>Arguments, reads and events have relative names. {@link Lease#name()} and errors have the full
 * ones. A namespace ends with its client, and it is not access control. Threads may share it.
 *
 * <p>Every call throws a {@link HoldfastException} for a bad argument or a refusal, and an {@link
 * UnavailableException} if the cluster cannot be reached. After an exception you hold no lock.
 *
 * <p>Inside a Spring transaction, every acquire but {@link #withLockAsync} fails with BAD_REQUEST,
 * unless it has {@link LockOptions#withinTransaction()}. A wait without a limit fails with DEADLOCK
 * if it waits for a block of its own thread, or for a cycle of this client's threads.
 */
public sealed class Namespace permits HoldfastClient {
  /** What a lease is acquired for. */
  enum Use {
    /** The program gets the lease, and the client cannot see its work. */
    PLAIN,
    /** The calling thread works under the lease until its release. */
    WORK,
    /** It has no session and is not renewed. */
    JOB
  }

  final ClientState state;
  private final String prefix;

  Namespace(ClientState state, String prefix) {
    this.state = state;
    this.prefix = prefix;
  }

  /** {@return what is put before every name} */
  public String prefix() {
    return prefix;
  }

  /**
   * {@return a view that shares this client's connections and sessions}
   *
   * @param more what to put before every name; no separator is added
   */
  public Namespace namespace(String more) {
    String full = prefix + Checks.text("the prefix", more, Checks.NAME_BYTES_MAX);
    return new Namespace(
        state, full.isEmpty() ? "" : Checks.label("the prefix", full, Checks.NAME_BYTES_MAX));
  }

  /**
   * {@return a reentrant lock that belongs to a thread} This sends nothing.
   *
   * @param name the name of the lock
   */
  public FencedLock lock(String name) {
    return lock(name, LockOptions.defaults());
  }

  /**
   * {@return a reentrant lock that belongs to a thread} This sends nothing.
   *
   * @param name the name of the lock
   * @param options those of an exclusive lock, but no wait: each call of the lock has its own
   */
  public FencedLock lock(String name, LockOptions options) {
    return new FencedLock(this, name, options);
  }

  /**
   * {@return a reentrant lock for many readers or one writer} This sends nothing.
   *
   * @param name the name of the lock
   */
  public FencedReadWriteLock readWriteLock(String name) {
    return readWriteLock(name, LockOptions.defaults());
  }

  /**
   * {@return a reentrant lock for many readers or one writer} This sends nothing.
   *
   * @param name the name of the lock
   * @param options those of both locks, without a mode or a wait
   */
  public FencedReadWriteLock readWriteLock(String name, LockOptions options) {
    return new FencedReadWriteLock(this, name, options);
  }

  /**
   * Waits in the lock's queue until it is granted.
   *
   * @param name the name of the lock
   * @return the lease, which you must release
   * @throws InterruptedException if the thread is interrupted; the wait is then cancelled
   */
  public Lease acquire(String name) throws InterruptedException {
    return acquire(name, LockOptions.defaults());
  }

  /**
   * Waits in the lock's queue until it is granted.
   *
   * @param name the name of the lock
   * @param options its mode, TTL, wait and so on
   * @return the lease, which you must release
   * @throws LockBusyException if the lock is still taken when the wait ends
   * @throws InterruptedException if the thread is interrupted; the wait is then cancelled
   */
  public Lease acquire(String name, LockOptions options) throws InterruptedException {
    return new Lease(await(List.of(fullName(name)), termsOf(options), Use.PLAIN), prefix);
  }

  /**
   * Takes a set of locks, all or none.
   *
   * @param names 1 to 64 distinct names, which must be in one shard
   * @param options their mode, TTL, wait and so on
   * @return one lease on all of them
   * @throws LockBusyException if one is still taken when the wait ends
   * @throws InterruptedException if the thread is interrupted; the wait is then cancelled
   */
  public Lease acquireAll(Collection<String> names, LockOptions options)
      throws InterruptedException {
    List<String> full = Checks.names(prefix, names);
    if (termsOf(options).mode == Mode.SEMAPHORE && full.size() > 1) {
      throw badRequest("a semaphore cannot be part of a set");
    }
    return new Lease(await(full, options.terms, Use.PLAIN), prefix);
  }

  /**
   * {@return the lease, or empty if the lock is taken} An unreachable cluster is an exception.
   *
   * @param name the name of the lock
   */
  public Optional<Lease> tryAcquire(String name) {
    return tryAcquire(name, LockOptions.defaults());
  }

  /**
   * {@return the lease, or empty if the lock is taken} An unreachable cluster is an exception.
   *
   * @param name the name of the lock
   * @param options its mode, TTL and so on, but no wait
   */
  public Optional<Lease> tryAcquire(String name, LockOptions options) {
    if (termsOf(options).hasWait && options.terms.wait > 0) {
      throw badRequest("tryAcquire does not wait; use acquire, and catch LockBusyException");
    }
    try {
      return Optional.of(join(name, options.withWait(Duration.ZERO), Use.PLAIN));
    } catch (LockBusyException busy) {
      return Optional.empty();
    }
  }

  /**
   * Acquires without blocking a thread. The stages of the result run in a thread of the client, and
   * cannot delay its renewals.
   *
   * <p>Prefer {@link #withLockAsync}, because a stage that never runs cannot release the lease.
   * Ending the result or one of its stages cancels the wait, but ending a stage that only composes
   * it does not. A lease that the program has dropped is renewed until the client is closed, and
   * causes a warning once the garbage collector has found it.
   *
   * @param name the name of the lock
   * @param options its mode, TTL, wait and so on
   * @return the lease, which you must release, or the exception of {@link #acquire}
   */
  public CompletableFuture<Lease> acquireAsync(String name, LockOptions options) {
    return new AsyncAcquire(this, name, options).deliver();
  }

  /**
   * Holds a lock until the stage of some work has ended, and blocks no thread meanwhile.
   *
   * <p>Ending the result or one of its stages cancels the wait. Once the work has begun, it keeps
   * the lock until its own stage ends. If that stage is cancelled or times out, the work may still
   * run. The lease is then lost, and its lock stays taken for one TTL and the lock delay.
   *
   * <p>Inside {@code thenCompose}, Java does not pass a timeout on, so the work may still start
   * later. {@code withWait} limits that.
   *
   * @param <T> the result of the work
   * @param name the name of the lock
   * @param options its mode, TTL, wait and so on
   * @param work starts the work, in a thread of the client, and returns the stage of its end
   * @return after the release, the result or the exception of the work; a {@link
   *     LeaseLostException} in place of either if the lease was lost; or the exception of {@link
   *     #acquire}
   */
  public <T> CompletableFuture<T> withLockAsync(
      String name, LockOptions options, Function<Lease, ? extends CompletionStage<T>> work) {
    return new AsyncAcquire(this, name, options).run(Checks.given("the work", work));
  }

  /**
   * Holds a lock while some work runs. A loss interrupts the work.
   *
   * <p>If the work returns an unfinished future, the lock is held until that ends, by the rules of
   * {@link #withLockAsync}. A lazy result, such as a stream or a publisher, gets BAD_REQUEST.
   *
   * <p>Other threads of the work may still run if the client has interrupted it, or if an interrupt
   * or a timeout has ended its wait for them. The lock then stays taken for one TTL.
   *
   * @param <T> the result of the work
   * @param <E> the checked exception of the work
   * @param name the name of the lock
   * @param options its mode, TTL, wait and so on, and whether a loss interrupts the work
   * @param work what to do
   * @return the result of the work
   * @throws LeaseLostException if the lease was lost; it says whether the work had returned
   * @throws E if the work does
   * @throws InterruptedException if the wait or the work is interrupted, but not by a loss
   */
  public <T, E extends Exception> T withLock(
      String name, LockOptions options, Work<Lease, T, E> work) throws E, InterruptedException {
    Checks.given("the work", work);
    Terms terms = Checks.given("options", options).terms;
    Lease lease = new Lease(await(List.of(fullName(name)), terms, Use.WORK), prefix);
    Interrupts interrupts = terms.interruptsOnLoss ? Interrupts.ON_LOSS : Interrupts.NEVER;
    return LockedWork.run(lease, interrupts, work);
  }

  /**
   * Waits until this caller leads an election.
   *
   * @param name the name of the election, which is a lock
   * @param value what observers see, such as this process's address
   * @param options the TTL, the wait and so on
   * @return the lease of the leader
   * @throws InterruptedException if the thread is interrupted; the wait is then cancelled
   */
  public Leadership elect(String name, String value, LockOptions options)
      throws InterruptedException {
    Hold won = await(List.of(fullName(name)), termsOf(asCandidate(value, options)), Use.PLAIN);
    return new Leadership(won, prefix);
  }

  /**
   * {@return a candidate that another thread can stop} This sends nothing.
   *
   * @param name the name of the election, which is a lock
   * @param value what observers see, such as this process's address
   * @param options the TTL and so on
   */
  public Election election(String name, String value, LockOptions options) {
    LockOptions standing = asCandidate(value, options);
    if (!standing.terms.interruptsOnLoss) {
      throw badRequest("a loss always interrupts the work of lead; use elect instead");
    }
    standing = standing.terms.hasWait ? standing : standing.withWait(LockOptions.FOREVER);
    return new Election(this, name, standing.terms);
  }

  /**
   * Runs work in each term of this caller as the leader, as {@link Election#lead} does.
   *
   * <p>To stop it, interrupt its thread or close the client. If the work has used an NIO channel,
   * an interrupt near a loss can be taken for that of the loss. Closing an {@link #election} is
   * always certain.
   *
   * @param <T> the result of the work
   * @param <E> the checked exception of the work
   * @param name the name of the election, which is a lock
   * @param value what observers see, such as this process's address
   * @param options the TTL and so on
   * @param work what the leader does
   * @return the result of work that ends while it leads; the caller then resigns
   * @throws E if the work does while it leads
   * @throws InterruptedException if the wait or the work is interrupted, but not by a loss
   */
  public <T, E extends Exception> T lead(
      String name, String value, LockOptions options, Work<Leadership, T, E> work)
      throws E, InterruptedException {
    return election(name, value, options).lead(work);
  }

  /**
   * {@return the holders of a lock and the length of its queue} The read is linearizable.
   *
   * @param name the name of the lock
   */
  public LockState get(String name) {
    String full = fullName(name);
    Scheduler scheduler = state.scheduler;
    long deadline = Clock.now() + scheduler.timeout;
    Row reply =
        state.call(
            listener ->
                new Route(scheduler, state.router, full)
                    .call(epoch -> Wire.get(full), Call.Kind.READ, deadline, listener));
    return LockState.of(name, reply);
  }

  /**
   * {@return the events of a lock from now on}
   *
   * @param name the name of the lock
   */
  public Watch<Event> watch(String name) {
    return new Watch<>(follow(name, 0, false), Event.class::cast);
  }

  /**
   * {@return the events of a lock from an earlier point on}
   *
   * @param name the name of the lock
   * @param revision the first revision, such as the one after that of {@link #get}
   */
  public Watch<Event> watch(String name, long revision) {
    if (revision < 1 || revision >= 1L << 53) {
      throw badRequest("the revision is " + revision + "; give 1 to 2^53 - 1");
    }
    return new Watch<>(follow(name, revision, false), Event.class::cast);
  }

  /**
   * {@return the leader of an election and then each change, with an empty item for no leader} A
   * term that ends within one round trip may be left out.
   *
   * @param name the name of the election
   */
  public Watch<Optional<Leader>> observe(String name) {
    return new Watch<>(follow(name, 0, true), item -> ((Optional<?>) item).map(Leader.class::cast));
  }

  private Feed follow(String name, long revision, boolean isElection) {
    Feed feed = new Feed(state, fullName(name), name, revision, isElection);
    state.call(feed::start);
    return feed;
  }

  String fullName(String name) {
    return Checks.name(prefix, name);
  }

  static Terms termsOf(LockOptions options) {
    if (Checks.given("options", options).terms.hasInterruptOnLoss
        && options.terms.interruptsOnLoss) {
      throw badRequest("only withLock and lead can interrupt their work; use onLost instead");
    }
    return options.terms;
  }

  private static LockOptions asCandidate(String value, LockOptions options) {
    if (Checks.given("options", options).terms.mode != Mode.EXCLUSIVE
        || options.terms.metadata != null) {
      throw badRequest("an election is exclusive, and its value is its metadata");
    }
    return options.withMetadata(value);
  }

  Lease acquireForWork(String name, LockOptions options) throws InterruptedException {
    return new Lease(await(List.of(fullName(name)), termsOf(options), Use.WORK), prefix);
  }

  /** Acquires, and keeps an interrupt for later. */
  Lease join(String name, LockOptions options, Use use) {
    var result = new Result<Hold>(state.scheduler);
    start(List.of(fullName(name)), options.terms, use, result);
    return new Lease(result.join(), prefix);
  }

  private Acquire start(List<String> names, Terms terms, Use use, Result<Hold> result) {
    if (use != Use.JOB) {
      SpringTransaction.checkAcquire(names.get(0), terms);
    }
    Thread caller = Thread.currentThread();
    Acquire.Listener listener =
        (hold, error) -> {
          if (hold != null && use == Use.WORK) {
            hold.beginWork(caller);
          }
          result.settle(hold, error);
        };
    return state.scheduler.get(
        () -> {
          Acquire acquire = state.acquire(names, terms, use != Use.JOB, listener);
          acquire.blocked = caller;
          return acquire;
        });
  }

  private Hold await(List<String> names, Terms terms, Use use) throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    var result = new Result<Hold>(state.scheduler);
    Acquire acquire = start(names, terms, use, result);
    try {
      return result.get();
    } catch (InterruptedException interrupted) {
      acquire.abortFromCaller();
      throw interrupted;
    }
  }
}
