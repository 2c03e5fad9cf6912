package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/**
 * The client goes on, whatever keeps the carriers of virtual threads busy. pom.xml allows two
 * carriers. Before Java 21, these tests use platform threads.
 */
class VirtualThreadsTest extends Site {
  private static <T> Task<T> inVirtualThread(Callable<T> work) throws Exception {
    var result = new FutureTask<>(work);
    return new Task<>(virtual(result), result);
  }

  private static void untilWaiting(Task<?> task) throws Exception {
    until("a wait", () -> task.thread().getState().name().endsWith("WAITING"));
  }

  @Test
  void aVirtualThreadWithoutACarrierDelaysNoRenewal() throws Exception {
    Lease lease = client.acquire(name, LONG);
    Watch<Event> watch = client.watch(prefix + "other");
    Semaphore step = new Semaphore(0);
    AtomicBoolean isOver = new AtomicBoolean();
    keep(() -> isOver.set(true));
    Task<Event> watching = inVirtualThread(watch::next);
    untilWaiting(watching);
    inThread(() -> client.state.scheduler.get(() -> await(step)));
    until("a long step", step::hasQueuedThreads);
    Task<Lease> calling = inVirtualThread(() -> client.acquire(prefix + "called", LONG));
    untilWaiting(calling);
    AtomicInteger busy = new AtomicInteger();
    for (int carrier = 0; carrier < 2; carrier++) {
      virtual(
          () -> {
            for (busy.incrementAndGet(); !isOver.get(); ) {
              Thread.onSpinWait();
            }
          });
    }
    until("busy carriers", () -> busy.get() == 2);
    Task<Lease> renewing = inThread(() -> verified(lease));
    untilWaiting(renewing);
    step.release();
    until("the renewal", renewing.result()::isDone);
    client.acquire(prefix + "other", LONG);
    isOver.set(true);
    assertTrue(renewing.get().isHeld() && calling.get().isHeld());
    assertEquals(prefix + "other", watching.get().name());
  }

  private static Void await(Semaphore step) {
    step.acquireUninterruptibly();
    return null;
  }

  private static Lease verified(Lease lease) {
    lease.verify();
    return lease;
  }

  @Test
  void requestsEndAlthoughHalfOfThemPinTheirCarrier() throws Exception {
    // A hook makes each step take the locks of a further queue.
    HoldfastClient own = connect(builder(NODE).onActivity(activity -> {}));
    List<Task<Long>> requests = new ArrayList<>();
    for (int at = 0; at < 600; at++) {
      String key = prefix + at;
      var cache = new ConcurrentHashMap<String, Long>();
      Callable<Long> cached = () -> cache.computeIfAbsent(key, each -> load(own, each));
      requests.add(inVirtualThread(at % 2 == 0 ? cached : () -> load(own, key)));
    }
    for (Task<Long> request : requests) {
      assertTrue(request.get() > 0);
    }
  }

  private static long load(HoldfastClient own, String key) {
    try (Lease lease = own.tryAcquire(key, LONG).orElseThrow()) {
      return lease.token();
    }
  }

  @Test
  void aVirtualThreadGetsTheFailureOfItsStepAlsoAfterTheClose() throws Exception {
    Election election = client.election(name, "me", LONG);
    election.close();
    inVirtualThread(() -> assertCode("SHUTTING_DOWN", () -> election.lead(term -> null))).get();
    inVirtualThread(
            () -> {
              client.close();
              return assertCode("SHUTTING_DOWN", () -> client.tryAcquire(name));
            })
        .get();
  }
}
