package holdfast;

/** The lease of an election's leader. Release it to resign. */
public final class Leadership extends Lease {
  Leadership(Hold hold, String prefix) {
    super(hold, prefix);
  }

  /**
   * Changes the value that readers of the election see. That causes no event, so an observer learns
   * of it only from {@link Namespace#get}.
   *
   * @param value up to 1,024 bytes of text
   * @throws LeaseLostException if this caller no longer leads
   */
  public void proclaim(String value) {
    renew(0, Checks.text("the value", value, 1_024));
  }
}
