package holdfast;

/** No node decided the request in time. The message has the reason for each address. */
public final class UnavailableException extends HoldfastException {
  private static final long serialVersionUID = 1;

  UnavailableException(String code, String message, boolean isOutcomeUnknown) {
    super(code, message, isOutcomeUnknown);
  }
}
