package holdfast;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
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
    /** This and the following forms drop their lease, and so have no token. */
    THEN_RUN,
    THEN_COMPOSE,
    THEN_ACCEPT_BOTH,
    RUN_AFTER_EITHER,
    JOINED_VARIABLE;

    boolean isReentrant() {
      return compareTo(LOCK_UNLESS_HELD) <= 0;
    }

    boolean dropsItsLease() {
      return compareTo(THEN_RUN) >= 0;
    }
  }

  final Form outer;
  private final List<Form> aroundRead;

  /** For each attempt to save, the blocks around it. */
  private final List<List<Form>> aroundSaves = new ArrayList<>();

  private final boolean checksBetweenSteps;

  private HoldfastClient client;
  private World world;
  private String name;
  private FencedLock lock;
  private LongSupplier token;
  private long balance;
  private boolean isSaved;

  UsersProgram(long seed) {
    Random random = new Random(seed * 0x9e3779b97f4a7c15L);
    // Consecutive seeds cover every outer form, and half of them can nest.
    outer = seed % 2 == 0 ? reentrant(random) : Form.values()[(int) (5 + seed / 2 % 8)];
    aroundRead = blocks(random, 0);
    for (int left = 1 + random.nextInt(3); left > 0; left--) {
      aroundSaves.add(blocks(random, 1));
    }
    checksBetweenSteps = outer.isReentrant() && random.nextBoolean();
  }

  private static Form reentrant(Random random) {
    return Form.values()[random.nextInt(5)];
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
    token = outer.isReentrant() ? lock::token : () -> 0;
    isSaved = false;
    attempt(() -> block(outer, this::deposit));
  }

  private void deposit() throws Exception {
    nested(aroundRead, () -> balance = world.read(token.getAsLong()));
    for (List<Form> forms : aroundSaves) {
      if (!isSaved) {
        attempt(() -> nested(forms, this::save));
      }
    }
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

  private void nested(List<Form> forms, Body body) throws Exception {
    world.step();
    if (checksBetweenSteps) {
      var unused = lock.isHeldByCurrentThread();
    }
    if (forms.isEmpty()) {
      body.run();
    } else {
      block(forms.get(0), () -> nested(forms.subList(1, forms.size()), body));
    }
  }

  private void block(Form form, Body body) throws Exception {
    switch (form) {
      case LOCK_BEFORE_TRY -> lockBeforeTry(body);
      case LOCK_INSIDE_TRY -> lockInsideTry(body);
      case TRY_BEFORE_CHECKED_UNLOCK -> tryAndCheck(false, body);
      case TRY_INSIDE_CHECKED_UNLOCK -> tryAndCheck(true, body);
      case LOCK_UNLESS_HELD -> lockUnlessHeld(body);
      case WITH_LOCK -> client.withLock(name, Site.LONG, lease -> under(lease, body));
      case RESOURCE -> {
        try (Lease lease = client.acquire(name, Site.LONG)) {
          under(lease, body);
        }
      }
      case WITH_LOCK_ASYNC -> withLockAsync(body);
      default -> {
        acquireAndDrop(form).join();
        body.run();
      }
    }
  }

  private void lockBeforeTry(Body body) throws Exception {
    lock.lock();
    try {
      body.run();
    } finally {
      lock.unlock();
    }
  }

  @SuppressWarnings("LockNotBeforeTry")
  private void lockInsideTry(Body body) throws Exception {
    try {
      lock.lockInterruptibly();
      body.run();
    } finally {
      lock.unlock();
    }
  }

  private void tryAndCheck(boolean isInsideTry, Body body) throws Exception {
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

  private void lockUnlessHeld(Body body) throws Exception {
    if (lock.isHeldByCurrentThread()) {
      body.run();
    } else {
      lockBeforeTry(body);
    }
  }

  private Void under(Lease lease, Body body) throws Exception {
    token = lease::token;
    body.run();
    return null;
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
    return "%s { read in %s; save in each of %s }%s"
        .formatted(outer, aroundRead, aroundSaves, checksBetweenSteps ? " with checks" : "");
  }
}
