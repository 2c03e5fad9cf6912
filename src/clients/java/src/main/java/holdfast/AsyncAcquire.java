package holdfast;

import holdfast.LockOptions.Terms;
import java.lang.ref.WeakReference;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * One acquire whose result is a future. It is called without the mutex.
 *
 * <p>Invariant: either the grant reaches the program, or the caller's leaving cancels the acquire,
 * but never both. For example, a timeout that comes after the work of {@code withLockAsync} has
 * begun ends only its own stage. The work is still running, so it keeps the lock.
 */
final class AsyncAcquire {
  private final ClientState state;
  private final Scheduler scheduler;
  private final String prefix;
  private final List<String> names;
  private final Terms terms;
  private final AtomicBoolean isDecided = new AtomicBoolean();
  private volatile LeaseFuture<?> result;
  private volatile Acquire acquire;

  AsyncAcquire(Namespace namespace, String name, LockOptions options) {
    state = namespace.state;
    scheduler = state.scheduler;
    prefix = namespace.prefix();
    names = List.of(namespace.fullName(name));
    terms = Namespace.termsOf(options);
  }

  /** Leaves the release to the program. */
  CompletableFuture<Lease> deliver() {
    SpringTransaction.checkAcquire(names.get(0), terms);
    var future = new LeaseFuture<Lease>(this);
    start(
        future,
        false,
        lease -> {
          lease.hold.delivered = new WeakReference<>(lease);
          if (state.closing.hasBegun() && !lease.isHeld()) {
            future.settle(null, HoldfastException.closed());
          }
          return future.settle(lease, null);
        });
    return future;
  }

  /** Releases the lease when the work's stage has ended. */
  <T> CompletableFuture<T> run(Function<Lease, ? extends CompletionStage<T>> work) {
    var future = new LeaseFuture<T>(this);
    start(
        future,
        true,
        lease -> {
          var release = new StageRelease<T>(lease, future::settle);
          lease.hold.worker = Thread.currentThread();
          try {
            lease.check(); // It may have waited behind other stages.
            var unused =
                Checks.given("the stage of the work", work.apply(lease))
                    .whenComplete(release::onEnd);
          } catch (Throwable failure) {
            release.onEnd(null, failure);
          } finally {
            lease.hold.worker = null;
          }
          return true;
        });
    return future;
  }

  /** Whether this acquire is still waiting for locks that {@code hold} has. */
  boolean waitsFor(Hold hold) {
    return !isDecided.get() && state == hold.state && hold.names.containsAll(names);
  }

  /** A stage ends from outside. It does so first, so that it keeps its own result. */
  boolean leave(BooleanSupplier end) {
    boolean isWaiting = isDecided.compareAndSet(false, true);
    if (!isWaiting) {
      return end.getAsBoolean();
    }
    scheduler.run(acquire::abort);
    try {
      return end.getAsBoolean();
    } finally {
      result.settle(null, new CancellationException());
    }
  }

  /** {@code take} returns false if nobody wants the lease any more. */
  private void start(LeaseFuture<?> future, boolean isForWork, Predicate<Lease> take) {
    result = future;
    Acquire.Listener listener =
        (hold, error) -> {
          if (isForWork && hold != null) {
            hold.beginWork(null);
          }
          scheduler.submit(() -> onEnd(hold, error, take));
        };
    acquire = state.acquire(names, terms, true, listener);
  }

  private void onEnd(Hold hold, HoldfastException error, Predicate<Lease> take) {
    if (!isDecided.compareAndSet(false, true)) {
      return;
    } else if (error != null) {
      result.settle(null, error.copy());
    } else if (!take.test(new Lease(hold, prefix))) {
      scheduler.run(() -> hold.release(Release.Kind.UNUSED, (r, e) -> {}));
    }
  }
}
