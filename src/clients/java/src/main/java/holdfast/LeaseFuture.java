package holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * The result of an asynchronous acquire, or a stage that depends on it. It needs no mutex.
 *
 * <p>A stage that is cancelled or times out never runs, so nobody would release the lease that it
 * was to get. Ending any stage from outside therefore ends the acquire, unless it is too late for
 * that.
 */
final class LeaseFuture<T> extends CompletableFuture<T> {
  final AsyncAcquire acquire;

  LeaseFuture(AsyncAcquire acquire) {
    this.acquire = acquire;
  }

  /** Ends it for the client. {@code error} may be null. Returns false if it has ended already. */
  boolean settle(T value, Throwable error) {
    return error == null ? super.complete(value) : super.completeExceptionally(error);
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new LeaseFuture<>(acquire);
  }

  @Override
  public boolean complete(T value) {
    return leave(() -> super.complete(value));
  }

  @Override
  public boolean completeExceptionally(Throwable error) {
    return leave(() -> super.completeExceptionally(error));
  }

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    return leave(() -> super.cancel(mayInterruptIfRunning));
  }

  private boolean leave(BooleanSupplier end) {
    return isDone() ? end.getAsBoolean() : acquire.leave(end);
  }
}
