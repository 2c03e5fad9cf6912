package holdfast;

/** The lease has ended, or may have. Stop the work that it protects. */
public class LeaseLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /** Null stands for UNKNOWN, also in an exception that an earlier version has serialized. */
  private WorkEnd workEnd;

  private transient Object result;

  LeaseLostException(String code, String message) {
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

  /** The exception ends a block. This replaces what a nested block has recorded. */
  void recordWork(boolean hasReturned, Object returned) {
    workEnd = hasReturned ? WorkEnd.RETURNED : WorkEnd.NOT_RETURNED;
    result = returned;
  }
}
