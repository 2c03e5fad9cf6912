package holdfast;

/** How a lease holds its lock. */
public enum Mode {
  /** It is the only holder. */
  EXCLUSIVE(Schema.MODE_EXCLUSIVE),
  /** It holds the lock together with other readers. */
  SHARED(Schema.MODE_SHARED),
  /** It has some permits of a semaphore. */
  SEMAPHORE(Schema.MODE_SEMAPHORE);

  final int number;

  Mode(int number) {
    this.number = number;
  }
}
