package holdfast;

import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;

/**
 * Holds a lease until the future that its blocking work has returned has ended. It is called
 * without the mutex.
 *
 * <p>Invariant: only the end of the work frees the lock. If somebody else ends the future, the work
 * may still run, and the lease runs out.
 */
final class ReturnedFuture {
  private record End(Object value, Throwable failure) {}

  private final Lease lease;
  private final Hold hold;
  private final CompletableFuture<End> end = new CompletableFuture<>();

  private ReturnedFuture(Lease lease) {
    this.lease = lease;
    hold = lease.hold;
  }

  /** Returns null unless the result of some work stands for work that may still need the lease. */
  static ReturnedFuture of(Lease lease, Object result) {
    if (!(result instanceof CompletionStage || result instanceof Future)
        || (result instanceof LeaseFuture<?> own && own.acquire.waitsFor(lease.hold))) {
      return null;
    }
    var returned = new ReturnedFuture(lease);
    if (result instanceof CompletionStage<?> stage) {
      var unused = stage.whenComplete(returned::onEnd);
    } else {
      returned.watch((Future<?>) result);
    }
    End known = returned.end.getNow(null);
    return known == null || StageRelease.mayStillRun(known.failure) ? returned : null;
  }

  private void onEnd(Object value, Throwable failure) {
    end.complete(new End(value, failure));
  }

  /** A plain future has no callback, so a thread waits for it. */
  private void watch(Future<?> future) {
    try {
      if (future.isDone()) {
        await(future);
      } else {
        new Threads().start("future", () -> await(future));
      }
    } catch (OutOfMemoryError noThread) {
      // The client cannot learn of its end, as if it had been cancelled.
      onEnd(null, new CancellationException(noThread.toString()));
    }
  }

  private void await(Future<?> future) {
    Uninterruptibly.await(
        () -> {
          try {
            onEnd(future.get(), null);
          } catch (ExecutionException failed) {
            onEnd(null, new CompletionException(failed.getCause()));
          } catch (RuntimeException failed) {
            onEnd(null, failed);
          }
          return null;
        });
  }

  /**
   * Returns what the caller gets. Only a {@code CompletableFuture} of a known class can be replaced
   * with one that ends after the release and reports a loss.
   */
  @SuppressWarnings("unchecked") // T is CompletableFuture or one of its supertypes.
  <T> T follow(T result, String doubt) {
    hold.state.scheduler.run(hold::onFutureReturned);
    LeaseLostException loss = hold.loss();
    Outcome outcome =
        result.getClass() == CompletableFuture.class
                || result instanceof LeaseFuture
                || result instanceof Outcome
            ? new Outcome((CompletableFuture<Object>) result)
            : null;
    var release = new StageRelease<>(lease, outcome != null ? outcome::settle : (v, f) -> {});
    var unused = end.thenAccept(known -> release.onEnd(known.value, known.failure, doubt));
    if (loss != null) {
      throw loss;
    }
    return outcome != null ? (T) outcome : result;
  }

  /** The caller's future. Cancelling it also ends the work's own, for which others may wait. */
  private final class Outcome extends CompletableFuture<Object> {
    private final CompletableFuture<Object> own;

    Outcome(CompletableFuture<Object> own) {
      this.own = own;
    }

    void settle(Object value, Throwable failure) {
      var unused = failure == null ? super.complete(value) : super.completeExceptionally(failure);
    }

    @Override
    public boolean complete(Object value) {
      return endFromOutside(() -> super.complete(value), () -> own.complete(value));
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
      return endFromOutside(
          () -> super.completeExceptionally(error), () -> own.completeExceptionally(error));
    }

    @Override
    public boolean cancel(boolean mayInterrupt) {
      return endFromOutside(() -> super.cancel(mayInterrupt), () -> own.cancel(mayInterrupt));
    }

    private boolean endFromOutside(BooleanSupplier endThis, Runnable endOwn) {
      if (end.cancel(false)) {
        hold.state.scheduler.run(() -> hold.letExpire("its future was ended from outside"));
      }
      boolean hasEnded = endThis.getAsBoolean();
      endOwn.run();
      return hasEnded;
    }
  }
}
