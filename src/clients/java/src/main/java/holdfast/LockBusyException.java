package holdfast;

/** The lock is taken (LOCK_BUSY), or was still taken when the wait ended (WAIT_TIMEOUT). */
public final class LockBusyException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /**
   * Makes one, as a test does for a mock.
   *
   * @param code LOCK_BUSY or WAIT_TIMEOUT
   * @param message the text of {@link #getMessage()}
   */
  public LockBusyException(String code, String message) {
    super(code, message, false);
  }
}
