package holdfast;

/** {@link FencedLock#unlock()} has found that the lock was lost. The cause says how. */
public final class LockLostException extends IllegalMonitorStateException {
  private static final long serialVersionUID = 1;

  /**
   * Makes one, as a test does for a mock.
   *
   * @param cause the loss
   */
  public LockLostException(LeaseLostException cause) {
    super(cause.getMessage());
    initCause(cause);
  }

  /** {@return UNKNOWN, because {@code unlock()} cannot see the work} */
  public WorkEnd workEnd() {
    return WorkEnd.UNKNOWN;
  }
}
