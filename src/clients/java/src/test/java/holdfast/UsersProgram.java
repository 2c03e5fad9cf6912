package holdfast;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.function.LongSupplier;

/**
 * A small program, made from a seed, that deposits 1 under a lock. It reads the balance once, and
 * tries to save until that has worked. Its blocks have the forms that people write.
 */
final class UsersProgram {
  /** What the program runs against. */
  interface World {
    /** Is called between any two steps, and is where a fault happens. */
    void step() throws Exception;

    /** The token is 0 if the program has none. */
    long read(long token);

    void write(long token, long balance);
  }

  private interface Body {
    void run() throws Exception;
  }

  enum Form {
    LOCK_BEFORE_TRY,
    LOCK_INSIDE_TRY,
    TRY_BEFORE_CHECKED_UNLOCK,
    TRY_INSIDE_CHECKED_UNLOCK,
    LOCK_UNLESS_HELD,
    WITH_LOCK,
    WITH_LOCK_ASYNC,
    RESOURCE,
    RELEASE_IN_FINALLY,
    ELECTED,
    /** This and the next two forms do their work in another thread. */
    RETURNED_STAGE,
    RETURNED_FUTURE,
    AWAITED_FUTURE,
    /** This and the following forms drop their lease, and so have no token. */
    THEN_RUN,
    THEN_COMPOSE,
    THEN_ACCEPT_BOTH,
    RUN_AFTER_EITHER,
    JOINED_VARIABLE;

    boolean isReentrant() {
      return compareTo(LOCK_UNLESS_HELD) <= 0;
    }

    /** After a loss, such a block never unlocks. */
    boolean checksBeforeUnlock() {
      return this == TRY_BEFORE_CHECKED_UNLOCK || this == TRY_INSIDE_CHECKED_UNLOCK;
    }

    boolean hasThread() {
      return this == RETURNED_STAGE || this == RETURNED_FUTURE || this == AWAITED_FUTURE;
    }

    boolean dropsItsLease() {
      return compareTo(THEN_RUN) >= 0;
    }
  }

  private static final int REENTRANT_FORMS =
      (int) Arrays.stream(Form.values()).filter(Form::isReentrant).count();
  private static final int OTHER_FORMS = Form.values().length - REENTRANT_FORMS;

  /** So many consecutive seeds have every outer form that is not reentrant. */
  static final int SEEDS_OF_ALL_FORMS = 2 * OTHER_FORMS;

  final Form outer;
  private final List<Form> aroundRead;

  /** For each attempt to save, the blocks around it. */
  private final List<List<Form>> aroundSaves = new ArrayList<>();

  private final boolean checksBetweenSteps;

  /** Whether the outer block and the first block of each save are in one method. */
  private final boolean isInline;

  /** Whether a concurrent branch inside the outer block tries to enter the lock too. */
  private final boolean hasBranch;

  /** Whether it uses a read-write lock, whose read lock encloses the read and some saves. */
  private final boolean hasReadLock;

  /** Whether it ends with a downgrade, and then reads again. */
  private final boolean downgrades;

  private HoldfastClient client;
  private World world;
  private String name;
  private FencedLock lock;
  private FencedLock readLock;
  private LongSupplier token;
  private long balance;
  private boolean isSaved;

  /** Ends the caller's wait for the thread of the work, and returns once the caller has left. */
  private Body cancel;

  UsersProgram(long seed, boolean hasReadLock) {
    this.hasReadLock = hasReadLock;
    downgrades = hasReadLock && seed % 8 == 0;
    Random random = new Random(seed * 0x9e3779b97f4a7c15L);
    isInline = seed % 4 == 2;
    if (seed % 2 == 1) {
      outer = Form.values()[(int) (REENTRANT_FORMS + seed / 2 % OTHER_FORMS)];
    } else {
      outer = isInline || downgrades ? Form.LOCK_BEFORE_TRY : reentrant(random);
    }
    aroundRead = blocks(random, 0);
    for (int left = 1 + random.nextInt(3); left > 0; left--) {
      aroundSaves.add(blocks(random, 1));
    }
    checksBetweenSteps = outer.isReentrant() && random.nextBoolean();
    hasBranch = outer.isReentrant() && random.nextInt(3) == 0;
  }

  /** Whether each of its blocks unlocks, also after a loss. */
  boolean isCorrect() {
    List<Form> all = new ArrayList<>(aroundRead);
    all.add(outer);
    aroundSaves.forEach(all::addAll);
    return all.stream().noneMatch(form -> form.checksBeforeUnlock() || form.dropsItsLease());
  }

  /** Does what a timeout or a shutdown does to a program whose work has a thread. */
  void cancel() throws Exception {
    cancel.run();
  }

  private static Form reentrant(Random random) {
    return Form.values()[random.nextInt(REENTRANT_FORMS)];
  }

  private List<Form> blocks(Random random, int least) {
    List<Form> forms = new ArrayList<>();
    for (int left = outer.isReentrant() ? least + random.nextInt(2) : 0; left > 0; left--) {
      forms.add(reentrant(random));
    }
    return forms;
  }

  /** A failure of the client or of the store ends it, as it ends a request. */
  void run(HoldfastClient own, String lockName, World given) throws Exception {
    client = own;
    name = lockName;
    world = given;
    lock = own.lock(lockName, Site.LONG);
    readLock = lock;
    if (hasReadLock) {
      // The client of 0.6.0 lacks the method, and must compile this file.
      var method = Namespace.class.getMethod("readWriteLock", String.class, LockOptions.class);
      var both = (ReadWriteLock) method.invoke(own, lockName, Site.LONG);
      lock = (FencedLock) both.writeLock();
      readLock = (FencedLock) both.readLock();
    }
    token = outer.isReentrant() ? lock::token : () -> 0;
    isSaved = false;
    if (downgrades) {
      attempt(this::depositAndDowngrade);
    } else {
      attempt(isInline ? this::depositInline : () -> block(outer, lock, this::deposit));
    }
  }

  @SuppressWarnings("LockNotBeforeTry")
  private void depositAndDowngrade() throws Exception {
    lock.lock();
    try {
      deposit();
      world.step();
      readLock.lock();
      world.step();
    } finally {
      lock.unlock();
    }
    try {
      world.step();
      if (world.read(readLock.token()) != balance + 1) {
        throw new AssertionError("a writer got in at the downgrade of " + this);
      }
    } finally {
      readLock.unlock();
    }
  }

  private void deposit() throws Exception {
    read();
    for (List<Form> forms : aroundSaves) {
      if (!isSaved) {
        attempt(() -> nested(forms, lock, this::save));
      }
    }
  }

  @SuppressWarnings("LockNotBeforeTry")
  private void depositInline() throws Exception {
    lock.lock();
    try {
      read();
      for (int at = 0; at < aroundSaves.size() && !isSaved; at++) {
        world.step();
        List<Form> forms = aroundSaves.get(at);
        Form form = forms.get(0);
        boolean isBeforeTry =
            form == Form.LOCK_BEFORE_TRY || form == Form.TRY_BEFORE_CHECKED_UNLOCK;
        try {
          if (isBeforeTry) {
            lock.lock();
          }
          try {
            if (!isBeforeTry) {
              lock.lock();
            }
            nested(forms.subList(1, forms.size()), lock, this::save);
          } finally {
            if (!form.checksBeforeUnlock() || lock.isHeldByCurrentThread()) {
              lock.unlock();
            }
          }
        } catch (HoldfastException | IllegalMonitorStateException | SecurityException refused) {
          // The program goes on with its next attempt.
        }
      }
    } finally {
      lock.unlock();
    }
  }

  private void read() throws Exception {
    nested(aroundRead, readLock, () -> balance = world.read(token.getAsLong()));
    if (hasBranch) {
      inThread(this::branch).get();
    }
  }

  private void branch() {
    if (lock.tryLock()) {
      try {
        world.write(lock.token(), world.read(lock.token()) + 1);
      } finally {
        lock.unlock();
      }
    }
  }

  private static FutureTask<Void> inThread(Body body) {
    var task =
        new FutureTask<Void>(
            () -> {
              attempt(body);
              return null;
            });
    new Thread(task).start();
    return task;
  }

  private void save() {
    world.write(token.getAsLong(), balance + 1);
    isSaved = true;
  }

  private static void attempt(Body body) throws Exception {
    try {
      body.run();
    } catch (HoldfastException | IllegalMonitorStateException | SecurityException refused) {
      // The program goes on, as one does that logs an error.
    }
  }

  /** All blocks but the innermost take the read lock. */
  private void nested(List<Form> forms, FencedLock innermost, Body body) throws Exception {
    world.step();
    if (checksBetweenSteps) {
      var unused = lock.isHeldByCurrentThread();
    }
    if (forms.isEmpty()) {
      body.run();
    } else {
      List<Form> inner = forms.subList(1, forms.size());
      block(
          forms.get(0),
          inner.isEmpty() ? innermost : readLock,
          () -> nested(inner, innermost, body));
    }
  }

  private void block(Form form, FencedLock lock, Body body) throws Exception {
    switch (form) {
      case LOCK_BEFORE_TRY -> lockBeforeTry(lock, body);
      case LOCK_INSIDE_TRY -> lockInsideTry(lock, body);
      case TRY_BEFORE_CHECKED_UNLOCK -> tryAndCheck(lock, false, body);
      case TRY_INSIDE_CHECKED_UNLOCK -> tryAndCheck(lock, true, body);
      case LOCK_UNLESS_HELD -> lockUnlessHeld(lock, body);
      case WITH_LOCK -> client.withLock(name, Site.LONG, lease -> under(lease, body));
      case RESOURCE -> {
        try (Lease lease = client.acquire(name, Site.LONG)) {
          under(lease, body);
        }
      }
      case RELEASE_IN_FINALLY, ELECTED -> {
        Lease lease =
            form == Form.ELECTED
                ? client.elect(name, "me", Site.LONG)
                : client.acquire(name, Site.LONG);
        try {
          under(lease, body);
        } finally {
          lease.release();
        }
      }
      case RETURNED_STAGE, RETURNED_FUTURE -> returnFuture(form, body);
      case AWAITED_FUTURE -> awaitFuture(body);
      case WITH_LOCK_ASYNC -> withLockAsync(body);
      default -> {
        acquireAndDrop(form).join();
        body.run();
      }
    }
  }

  private static void lockBeforeTry(FencedLock lock, Body body) throws Exception {
    lock.lock();
    try {
      body.run();
    } finally {
      lock.unlock();
    }
  }

  @SuppressWarnings("LockNotBeforeTry")
  private static void lockInsideTry(FencedLock lock, Body body) throws Exception {
    try {
      lock.lockInterruptibly();
      body.run();
    } finally {
      lock.unlock();
    }
  }

  private static void tryAndCheck(FencedLock lock, boolean isInsideTry, Body body)
      throws Exception {
    if (!isInsideTry && !lock.tryLock(60, SECONDS)) {
      throw new TimeoutException();
    }
    try {
      if (isInsideTry && !lock.tryLock(60, SECONDS)) {
        throw new TimeoutException();
      }
      body.run();
    } finally {
      if (lock.isHeldByCurrentThread()) {
        lock.unlock();
      }
    }
  }

  private static void lockUnlessHeld(FencedLock lock, Body body) throws Exception {
    if (lock.isHeldByCurrentThread()) {
      body.run();
    } else {
      lockBeforeTry(lock, body);
    }
  }

  private Void under(Lease lease, Body body) throws Exception {
    token = lease::token;
    body.run();
    return null;
  }

  /** The task starts only once {@code withLock} has returned, as in a busy pool. */
  private void returnFuture(Form form, Body body) throws Exception {
    var stage = new CompletableFuture<Void>();
    var plain = new FutureTask<Void>(() -> null);
    Future<Void> result =
        client.withLock(
            name,
            Site.LONG,
            lease -> {
              token = lease::token;
              return form == Form.RETURNED_STAGE ? stage : plain;
            });
    cancel = () -> result.cancel(true);
    try {
      inThread(body).get();
    } finally {
      stage.complete(null);
      plain.run();
    }
  }

  private void awaitFuture(Body body) throws Exception {
    Thread caller = Thread.currentThread();
    var hasLeft = new CountDownLatch(1);
    var task = new CompletableFuture<Future<Void>>();
    cancel =
        () -> {
          caller.interrupt();
          hasLeft.await();
        };
    try {
      client.withLock(
          name,
          Site.LONG,
          lease -> {
            task.complete(inThread(() -> under(lease, body)));
            return task.join().get();
          });
    } catch (InterruptedException cancelled) {
      // The request has ended, but its task has not.
    } finally {
      hasLeft.countDown();
      task.get().get();
    }
  }

  private void withLockAsync(Body body) {
    var result =
        client.withLockAsync(
            name,
            Site.LONG,
            lease -> {
              try {
                return CompletableFuture.completedFuture(under(lease, body));
              } catch (Exception failure) {
                return CompletableFuture.failedFuture(failure);
              }
            });
    if (result.handle((value, failure) -> failure).join() instanceof AssertionError broken) {
      throw broken;
    }
  }

  private CompletableFuture<Void> acquireAndDrop(Form form) {
    var config = CompletableFuture.supplyAsync(() -> name);
    return switch (form) {
      case THEN_RUN -> client.acquireAsync(name, Site.LONG).thenRun(() -> {});
      case THEN_COMPOSE ->
          config.thenCompose(each -> client.acquireAsync(each, Site.LONG)).thenRun(() -> {});
      case THEN_ACCEPT_BOTH ->
          config.thenAcceptBoth(client.acquireAsync(name, Site.LONG), (each, lease) -> {});
      case RUN_AFTER_EITHER ->
          new CompletableFuture<>().runAfterEither(client.acquireAsync(name, Site.LONG), () -> {});
      default -> {
        var unused = config.thenCompose(each -> client.acquireAsync(each, Site.LONG)).join();
        yield CompletableFuture.completedFuture(null);
      }
    };
  }

  @Override
  public String toString() {
    return "%s { read in %s; save in each of %s }%s%s%s%s"
        .formatted(
            outer,
            aroundRead,
            aroundSaves,
            checksBetweenSteps ? " with checks" : "",
            isInline ? " inline" : "",
            hasBranch ? " with a branch" : "",
            downgrades ? " with a downgrade" : hasReadLock ? " with a read lock" : "");
  }
}
