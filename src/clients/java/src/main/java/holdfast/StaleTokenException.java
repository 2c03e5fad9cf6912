package holdfast;

/** A guard has seen a newer fencing token. The transaction is aborted, and must be rolled back. */
public final class StaleTokenException extends LeaseLostException {
  private static final long serialVersionUID = 1;

  /**
   * Makes one, as a test does for a mock.
   *
   * @param message what follows the code in the message
   * @param cause the database's error, or null
   */
  public StaleTokenException(String message, Throwable cause) {
    super("STALE_TOKEN", "STALE_TOKEN: " + message);
    initCause(cause);
  }
}
