package holdfast;

/** The lease has ended, or may have. Stop the work that it protects. */
public class LeaseLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  LeaseLostException(String code, String message) {
    super(code, message, false);
  }
}
