package holdfast;

/** No node decided the request in time. The message has the reason for each address. */
public final class UnavailableException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /**
   * Makes one, as a test does for a mock.
   *
   * @param code an error code, such as NO_QUORUM
   * @param message the text of {@link #getMessage()}
   * @param isOutcomeUnknown whether the request may have taken effect
   */
  public UnavailableException(String code, String message, boolean isOutcomeUnknown) {
    super(code, message, isOutcomeUnknown);
  }
}
