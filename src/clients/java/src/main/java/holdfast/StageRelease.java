package holdfast;

import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;

/**
 * Ends a lease when the stage of its work has ended. It blocks no thread, and is called without the
 * mutex.
 */
final class StageRelease<T> {
  /**
   * {@code cancel} and {@code orTimeout} end a stage with exactly these, and do not stop its work.
   * A subclass, such as that of a Kotlin coroutine, is the work's own report of its end.
   */
  private static final Set<Class<?>> MAY_STILL_RUN =
      Set.of(CancellationException.class, TimeoutException.class);

  private final Lease lease;
  private final Hold hold;
  private final Scheduler scheduler;
  private final BiConsumer<T, Throwable> settle;

  /** After the release, {@code settle} gets the result of the work, and a failure or null. */
  StageRelease(Lease lease, BiConsumer<T, Throwable> settle) {
    this.lease = lease;
    this.settle = settle;
    hold = lease.hold;
    scheduler = hold.state.scheduler;
  }

  /** {@code failure} may be null. */
  static boolean mayStillRun(Throwable failure) {
    Throwable cause = causeOf(failure);
    return cause != null && MAY_STILL_RUN.contains(cause.getClass());
  }

  private static Throwable causeOf(Throwable failure) {
    return failure instanceof CompletionException ? failure.getCause() : failure;
  }

  /** {@code failure} may be null. */
  void onEnd(T value, Throwable failure) {
    onEnd(value, failure, null);
  }

  /** With a {@code doubt}, other work may go on unseen, so the lease runs out. */
  void onEnd(T value, Throwable failure, String doubt) {
    Throwable cause = causeOf(failure);
    boolean wasStopped =
        cause instanceof CancellationException || cause instanceof TimeoutException;
    Call.Listener onReleased =
        (reply, error) -> {
          if (error != null) {
            scheduler.callbacks.warn("the release of " + lease + " is not confirmed", error);
          }
          report(hold.loss(), value, failure);
        };
    scheduler.run(
        () -> {
          if (mayStillRun(failure)) {
            String reason = "the stage of its work was cancelled or has timed out";
            report(hold.letExpire(reason), null, failure);
          } else if (doubt != null) {
            report(hold.letExpire(doubt), value, failure);
          } else {
            hold.release(wasStopped ? Release.Kind.UNFINISHED : Release.Kind.FINISHED, onReleased);
          }
        });
  }

  private void report(LeaseLostException loss, T value, Throwable failure) {
    scheduler.submit(
        () -> {
          if (loss != null && failure != null) {
            loss.addSuppressed(failure);
          }
          Throwable outcome = loss != null ? loss : failure;
          LeaseLostException.recordWork(outcome, failure == null, value);
          settle.accept(value, outcome);
        });
  }
}
