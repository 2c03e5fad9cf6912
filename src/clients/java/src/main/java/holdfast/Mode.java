package holdfast;

/** How a lease holds its lock. */
public enum Mode {
  /** It is the only holder. */
  EXCLUSIVE(0),
  /** It holds the lock together with other readers. */
  SHARED(1),
  /** It has some permits of a semaphore. */
  SEMAPHORE(2);

  final int number;

  Mode(int number) {
    this.number = number;
  }
}
