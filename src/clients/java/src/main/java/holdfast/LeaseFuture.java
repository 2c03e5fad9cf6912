package holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/**
 * The result of an asynchronous acquire, or a stage that depends on it. It needs no mutex.
 *
 * <p>A stage that is cancelled or times out never runs, so nobody would release the lease that it
 * was to get. Ending any stage from outside therefore ends the acquire.
 */
final class LeaseFuture<T> extends CompletableFuture<T> {
  private final LeaseFuture<?> root;
  private volatile boolean isLeft;

  LeaseFuture() {
    root = this;
  }

  private LeaseFuture(LeaseFuture<?> root) {
    this.root = root;
  }

  /** Returns false if nobody wants the value any more. */
  boolean deliver(T value) {
    return !isLeft && super.complete(value);
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new LeaseFuture<>(root);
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

  /** This stage ends first, so that it keeps its own result. */
  private boolean leave(BooleanSupplier end) {
    root.isLeft = true;
    boolean hasEnded = end.getAsBoolean();
    if (!root.isDone()) {
      root.cancel(false);
    }
    return hasEnded;
  }
}
