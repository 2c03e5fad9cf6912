package holdfast;

import java.lang.ref.WeakReference;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Frees a lease of {@code acquireAsync} that the garbage collector finds before the program does.
 *
 * <p>Invariant: a lease that the program is known to have received is never freed here. For
 * example, {@code acquireAsync(…).thenRun(service::start)} drops the lease, but the service relies
 * on it. That stage has run, so the lease stays held.
 */
final class Delivery {
  /** The program has joined the future, used the lease, or run a stage that depends on it. */
  volatile boolean isReceived;

  /**
   * A stage has failed or was ended, or belongs to another future, where the client cannot see it.
   */
  volatile boolean mayBeSkipped;

  /** A stage was ended from outside, so a result no longer shows that a stage has run. */
  private volatile boolean isLeft;

  /** The direct stages that may still run. Each keeps the lease reachable. */
  private final Queue<CompletableFuture<?>> stages = new ConcurrentLinkedQueue<>();

  private volatile WeakReference<Lease> lease;

  /** Needs no mutex. */
  void begin(Lease delivered) {
    lease = new WeakReference<>(delivered);
    delivered.hold.delivery = this;
  }

  /** Needs no mutex. */
  void onStage(CompletableFuture<?> stage) {
    stages.add(stage);
  }

  /** Needs no mutex, and is called before the stage ends. */
  void onLeft() {
    stages.removeIf(this::hasEnded);
    isLeft = true;
  }

  void review(Hold hold) {
    stages.removeIf(this::hasEnded);
    if (!lease.refersTo(null)) {
      return;
    }
    hold.delivery = null;
    if (isReceived || !mayBeSkipped) {
      String message =
          "the program has dropped its lease on \"%s\", which stays held until the client is closed";
      hold.state.scheduler.callbacks.warn(message.formatted(hold.names.get(0)), null);
    } else {
      hold.lose("LEASE_EXPIRED", "no stage of acquireAsync has taken it; use withLockAsync");
    }
  }

  private boolean hasEnded(CompletableFuture<?> stage) {
    if (!stage.isDone()) {
      return false;
    } else if (!stage.isCompletedExceptionally() && !isLeft) {
      isReceived = true;
    } else {
      mayBeSkipped = true;
    }
    return true;
  }
}
