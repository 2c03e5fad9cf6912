package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.net.InetAddress;
import java.net.URL;
import java.net.URLClassLoader;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;

/** The rules that a client on the JVM needs beyond those of every client. */
class JvmRulesTest extends Site {
  @Test
  void aReleaseCompletesOnAnInterruptedThread() throws Exception {
    Lease lease = client.acquire(name, LONG);
    Thread.currentThread().interrupt();
    lease.release();
    assertTrue(Thread.interrupted());
    assertTrue(rival.tryAcquire(name).isPresent());
  }

  @Test
  void interruptsAtAnyMomentLeakNoLockAndCostNoConnection() throws Exception {
    Relay relay = keep(new Relay());
    FencedLock lock = connect(relay.builder()).lock(name, LONG);
    AtomicInteger interrupts = new AtomicInteger();
    Runnable work =
        () -> {
          while (interrupts.get() < 2_000) {
            try {
              lock.lockInterruptibly();
              lock.unlock();
            } catch (InterruptedException expected) {
              interrupts.incrementAndGet();
            }
          }
        };
    List<Thread> threads = List.of(virtual(work), virtual(work), virtual(work));
    while (interrupts.get() < 2_000) {
      LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(Clock.MS));
      threads.get(ThreadLocalRandom.current().nextInt(3)).interrupt();
    }
    rival.acquire(name, LONG.withWait(PATIENCE)).release();
    assertEquals(1, relay.used.get());
  }

  @Test
  void aCallerInAForkJoinPoolRunsNoOtherTaskWhileItWaits() throws Exception {
    // pom.xml gives this pool two threads. With fewer, Java 17's futures would not use it.
    Executor pool = ForkJoinPool.commonPool();
    FencedLock lock = client.lock(name, LONG);
    var isShared = new CompletableFuture<Boolean>();
    Semaphore other = new Semaphore(0);
    keep(other::release);
    pool.execute(other::acquireUninterruptibly);
    until("the other thread to be busy", other::hasQueuedThreads);
    pool.execute(
        () -> {
          assertTrue(lock.tryLock());
          var task = CompletableFuture.supplyAsync(lock::isHeldByCurrentThread, pool);
          var unused = task.thenAccept(isShared::complete);
          for (int round = 0; round < 20; round++) {
            lock.lease().verify();
          }
          lock.unlock();
        });
    assertFalse(isShared.get(), "two tasks were in the lock");
  }

  @Test
  void theUsersCodeNeverRunsInTheThreadsThatKeepALease() throws Exception {
    Set<String> seen = ConcurrentHashMap.newKeySet();
    Semaphore never = new Semaphore(0);
    Runnable block =
        () -> {
          seen.add(Thread.currentThread().getName());
          never.acquireUninterruptibly();
        };
    Logger logger = Logger.getLogger("holdfast");
    Handler handler = handlerOf(() -> seen.add(Thread.currentThread().getName()));
    logger.addHandler(handler);
    HoldfastClient own = connect(builder(NODE).onActivity(activity -> block.run()));
    keep(() -> never.release(1_000));
    keep(() -> logger.removeHandler(handler));

    Lease kept = own.acquire(prefix + "kept", LONG);
    Lease ahead = rival.acquire(name, LONG);
    var unused = own.acquireAsync(name, LONG).thenRun(block);
    ahead.release();
    Lease lost = own.acquire(prefix + "lost", LONG);
    var told = new CompletableFuture<LeaseLostException>();
    lost.onLost(loss -> block.run());
    lost.onLost(
        loss -> {
          throw new IllegalStateException("a broken listener");
        });
    lost.onLost(told::complete);
    takeAway(lost);
    assertEquals("STALE_LEASE", told.get().code());

    // A short TTL makes the session's renewal due, whether or not that lease survives.
    long before = kept.hold.deadline;
    until(
        "a renewal",
        () -> {
          own.tryAcquire(prefix + "brief", LONG.withTtl(Duration.ofSeconds(1)));
          return kept.hold.deadline > before + 100 * Clock.MS;
        });
    assertEquals(Set.of("holdfast-listener", "holdfast-reports"), seen);
  }

  private static Handler handlerOf(Runnable onRecord) {
    return new Handler() {
      @Override
      public void publish(LogRecord record) {
        onRecord.run();
      }

      @Override
      public void flush() {}

      @Override
      public void close() {}
    };
  }

  @Test
  void theRenewalThreadOutlivesAnException() throws Exception {
    Scheduler scheduler = client.state.scheduler;
    var later = new CompletableFuture<String>();
    scheduler.run(
        () -> {
          scheduler.after(
              0,
              () -> {
                throw new StackOverflowError("planted");
              });
          scheduler.after(Clock.MS, () -> later.complete(Thread.currentThread().getName()));
        });
    assertEquals("holdfast-renewal", later.get());
  }

  @Test
  void theLockOfADeadThreadStaysHeldWithAWarning() throws Exception {
    Warnings warnings = keep(new Warnings());
    assertTrue(inThread(client.lock(name, DELAYED)::tryLock).get());
    until("the warning", () -> warnings.count(name, "has ended without unlocking") == 1);
    client.acquire(prefix + "later", LONG).release();
    assertEquals(1, rival.get(name).holders().size());
    client.releaseAllAndClose();
    untilDelayed();
  }

  @Test
  void copiesOfAProcessOpenDifferentSessions() {
    var source = RequestIds.random;
    keep(() -> RequestIds.random = source);
    RequestIds.random = () -> new byte[32];
    assertTrue(client.tryAcquire(name, LONG).isPresent());
    assertTrue(rival.tryAcquire(name, LONG).isEmpty(), "both copies hold the lock");
  }

  @Test
  void aSuspendMovesTheClockForward() {
    long hour = 3_600 * Clock.SECOND;
    var before = new Clock.Offsets(0, 0, 0);
    assertEquals(hour, before.next(hour, null, 0).lead(), "without an uptime, a jump counts");
    assertEquals(0, before.next(-hour, null, 0).lead(), "it never goes back");
    assertEquals(0, before.next(hour, -Clock.MS, 0).lead(), "the uptime knows it was no suspend");
    assertTrue(before.next(0, hour, 0).lead() >= hour, "the uptime alone is enough");
  }

  @Test
  void aCloseRefusesAcquiresAndLetsHoldersFinish() throws Exception {
    HoldfastClient own = connect(builder(NODE).drainTimeout(LockOptions.FOREVER));
    Lease lease = own.acquire(name, DELAYED);
    CompletableFuture<Lease> waiting = own.acquireAsync(name, LONG);
    untilQueued(1);
    Task<Boolean> closing =
        inThread(
            () -> {
              Thread.currentThread().interrupt();
              own.close();
              return Thread.interrupted();
            });
    assertInstanceOf(
        HoldfastException.class, assertThrows(ExecutionException.class, waiting::get).getCause());
    assertCode("SHUTTING_DOWN", () -> own.tryAcquire(prefix + "new"));
    lease.verify();
    lease.release();
    assertTrue(closing.get());
    assertTrue(rival.tryAcquire(name).isPresent(), "a lock delay follows finished work");
    assertCode("SHUTTING_DOWN", () -> own.get(name));
    assertCode("SHUTTING_DOWN", () -> own.watch(name));
    assertTrue(own.acquireAsync(name, LONG).isCompletedExceptionally());
  }

  @Test
  void aClosedClientLeavesItsClassLoaderToTheCollector() throws Exception {
    Set<Thread> before = Thread.getAllStackTraces().keySet();
    Reference<ClassLoader> loader = useInALoaderOfItsOwn(before);
    until(
        "the collector",
        () -> {
          System.gc();
          return loader.get() == null;
        });
  }

  /** The loader has neither Spring nor ShedLock. */
  private Reference<ClassLoader> useInALoaderOfItsOwn(Set<Thread> before) throws Exception {
    URL[] path = {HoldfastClient.class.getProtectionDomain().getCodeSource().getLocation()};
    try (var loader = new URLClassLoader(path, ClassLoader.getPlatformClassLoader())) {
      Class<?> type = loader.loadClass(HoldfastClient.class.getName());
      Object endpoints = new String[] {NODE};
      try (var own =
          (AutoCloseable) type.getMethod("connect", String[].class).invoke(null, endpoints)) {
        var lock =
            (java.util.concurrent.locks.Lock)
                type.getMethod("lock", String.class).invoke(own, name);
        assertTrue(lock.tryLock());
        type.getMethod("observe", String.class).invoke(own, name);
        List<Thread> made = new ArrayList<>(Thread.getAllStackTraces().keySet());
        made.removeAll(before);
        assertFalse(made.isEmpty());
        made.forEach(each -> assertTrue(each.isDaemon() && each.getName().startsWith("holdfast-")));
      }
      return new WeakReference<>(loader);
    }
  }

  @Test
  void aNameIsResolvedForEachConnectionAndOutlastsDns() throws Exception {
    Relay relay = keep(new Relay());
    HoldfastClient.Builder builder = relay.builder();
    HostNames.Resolver working = builder.resolver;
    AtomicBoolean isDown = new AtomicBoolean();
    Set<String> failedIn = ConcurrentHashMap.newKeySet();
    builder.resolver =
        host -> {
          InetAddress[] found = working.resolve(host);
          if (isDown.get()) {
            failedIn.add(Thread.currentThread().getName());
            throw new UnknownHostException(host);
          }
          return found;
        };
    Lease lease = connect(builder).acquire(name, LONG);
    isDown.set(true);
    relay.cut();
    relay.heal();
    lease.verify();
    until("a new lookup", () -> !failedIn.isEmpty());
    assertEquals(Set.of("holdfast-dns"), failedIn);
  }

  @Test
  void anUnpairedSurrogateIsRefused() {
    for (String bad : List.of("a\ud800", "\udc00a", "\udc00\ud800")) {
      assertCode("BAD_REQUEST", () -> client.tryAcquire(bad));
      assertCode("BAD_REQUEST", () -> client.lock(bad));
      assertCode("BAD_REQUEST", () -> client.namespace(bad));
      assertCode("BAD_REQUEST", () -> client.get(bad));
      assertCode("BAD_REQUEST", () -> LONG.withMetadata(bad));
      assertCode("BAD_REQUEST", () -> LONG.withOwner(bad));
    }
  }
}
