package holdfast;

import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/** The lease has ended, or may have. Stop the work that it protects. */
public class LeaseLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /** Null stands for UNKNOWN. */
  private WorkEnd workEnd;

  private transient Object result;

  /**
   * Makes one, as a test does for a mock.
   *
   * @param code LEASE_EXPIRED, SESSION_EXPIRED or STALE_LEASE
   * @param message the text of {@link #getMessage()}
   */
  public LeaseLostException(String code, String message) {
    super(code, message, false);
  }

  /**
   * {@return how the work ended} That is the work of the last {@code withLock} or {@code
   * withLockAsync} that this exception has left.
   */
  public WorkEnd workEnd() {
    return workEnd == null ? WorkEnd.UNKNOWN : workEnd;
  }

  /** {@return what the work had returned, or null} */
  public Object result() {
    return result;
  }

  /**
   * Is called with what ends a block, which may be null. If that is a loss, also one that a future
   * has wrapped, this replaces what a nested block has recorded.
   */
  static void recordWork(Throwable end, boolean hasReturned, Object result) {
    if (end instanceof CompletionException || end instanceof ExecutionException) {
      recordWork(end.getCause(), hasReturned, result);
    } else if (end instanceof LeaseLostException lost) {
      lost.workEnd = hasReturned ? WorkEnd.RETURNED : WorkEnd.NOT_RETURNED;
      lost.result = result;
    }
  }
}
