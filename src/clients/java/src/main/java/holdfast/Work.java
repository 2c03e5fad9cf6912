package holdfast;

/**
 * Work that runs under a lock.
 *
 * @param <L> the kind of its lease
 * @param <T> its result
 * @param <E> the checked exception that it may throw
 */
@FunctionalInterface
public interface Work<L extends Lease, T, E extends Exception> {
  /**
   * Does the work.
   *
   * @param lease the lease, whose token the work passes to the resource that it changes
   * @return any result, or null
   * @throws E if the work fails
   * @throws InterruptedException if the work is interrupted
   */
  T run(L lease) throws E, InterruptedException;
}
