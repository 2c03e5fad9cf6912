package holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;

/**
 * The result of an asynchronous acquire, or a stage that depends on it. It needs no mutex.
 *
 * <p>A stage that is cancelled or times out never runs, so nobody would release the lease that it
 * was to get. Ending any stage from outside therefore ends the acquire, unless it is too late for
 * that.
 */
final class LeaseFuture<T> extends CompletableFuture<T> {
  private final AsyncAcquire acquire;

  /** Null unless this is the future that {@code acquireAsync} has returned. */
  private final Delivery delivery;

  LeaseFuture(AsyncAcquire acquire, Delivery delivery) {
    this.acquire = acquire;
    this.delivery = delivery;
  }

  /** Ends it for the client. {@code error} may be null. Returns false if it has ended already. */
  boolean settle(T value, Throwable error) {
    return error == null ? super.complete(value) : super.completeExceptionally(error);
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    var stage = new LeaseFuture<U>(acquire, null);
    if (delivery != null) {
      delivery.onStage(stage);
    }
    return stage;
  }

  /** Another future calls this when it composes this one. */
  @Override
  public CompletableFuture<T> toCompletableFuture() {
    if (delivery != null) {
      delivery.mayBeSkipped = true;
    }
    return this;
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

  @Override
  public T get() throws InterruptedException, ExecutionException {
    return received(super.get());
  }

  @Override
  public T get(long timeout, TimeUnit unit)
      throws InterruptedException, ExecutionException, TimeoutException {
    return received(super.get(timeout, unit));
  }

  @Override
  public T getNow(T otherwise) {
    return isDone() ? join() : otherwise;
  }

  @Override
  public T join() {
    return received(super.join());
  }

  private static <T> T received(T value) {
    if (value instanceof Lease lease) {
      lease.markReceived();
    }
    return value;
  }

  private boolean leave(BooleanSupplier end) {
    return isDone() ? end.getAsBoolean() : acquire.leave(end);
  }
}
