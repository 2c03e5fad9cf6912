package holdfast;

/** The lock is taken (LOCK_BUSY), or was still taken when the wait ended (WAIT_TIMEOUT). */
public final class LockBusyException extends HoldfastException {
  private static final long serialVersionUID = 1;

  LockBusyException(String code, String message) {
    super(code, message, false);
  }
}
