/** Marks an exception of the replica, which must end the node and not only a request. */
import { AssertionError } from '../../collections/assert.js';

/** Runs a call into the replica. Whatever it throws is a broken invariant. */
export function inReplica<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (error instanceof AssertionError) throw error;
    throw new AssertionError(`the replica threw: ${describeError(error)}`);
  }
}

export function describeError(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
