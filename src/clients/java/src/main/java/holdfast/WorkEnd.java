package holdfast;

/** What the client knows of the work under a lease that was lost. */
public enum WorkEnd {
  /** The work had returned, and only then was the lease found lost. */
  RETURNED,
  /** The work ended with an exception. It may still have committed. */
  NOT_RETURNED,
  /** The client cannot see the work, as in {@code close()} and {@code unlock()}. */
  UNKNOWN
}
