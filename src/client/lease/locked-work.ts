/**
 * Runs the work of a withLock and releases its lease afterwards. It uses callbacks, because before
 * Node 24 every promise is slow while an AsyncLocalStorage is enabled.
 */
import { HoldfastError, suppress } from '../errors.js';
import type { Resolver } from '../results.js';
import { Lease } from './lease.js';
import type { OwnedLease } from './owned-lease.js';

/** Settles `result` as Client.withLock describes. `lease` is a handle to `ownedLease`. */
export function runLocked<Result>(
  ownedLease: OwnedLease,
  lease: Lease,
  work: () => Result | Promise<Result>,
  result: Resolver<Result>,
): void {
  const onThrown = (error: unknown): void => {
    Lease.disposeThen(lease, (failure) => {
      if (failure !== undefined) suppress(error, failure);
      result.reject(error);
    });
  };
  const onDone = (value: Result): void => {
    // A lease that close() ended has an error too; one that the work released has none.
    const lost = ownedLease.hold.isLive ? undefined : ownedLease.hold.error;
    Lease.disposeThen(lease, () => {
      if (lost === undefined) result.resolve(value);
      else result.reject(lostDuring(lease.name, lost, value));
    });
  };
  try {
    Promise.resolve(work()).then(onDone, onThrown);
  } catch (error) {
    onThrown(error);
  }
}

function lostDuring(name: string, lost: HoldfastError, value: unknown): HoldfastError {
  return new HoldfastError(lost.number, {
    message: `the lease of ${name} was lost before the work under it ended: ${lost.message}`,
    outcome: 'unknown',
    details: { ...lost.details, value },
    cause: lost,
  });
}
