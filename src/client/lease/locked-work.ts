/**
 * Runs the work of a withLock and releases its lease afterwards. It uses callbacks, because before
 * Node 24 every promise is slow while an AsyncLocalStorage is enabled.
 */
import { ErrorCode, HoldfastError, type LeaseEnd, suppress } from '../errors.js';
import type { Resolver } from '../results.js';
import { lazyRefusal } from './lazy-work.js';
import { Lease } from './lease.js';
import type { OwnedLease } from './owned-lease.js';

/** Settles `result` as Client.withLock describes. `lease` is a handle to `ownedLease`. */
export function runLocked<Result>(
  ownedLease: OwnedLease,
  lease: Lease,
  work: () => Result | Promise<Result>,
  result: Resolver<Result>,
): void {
  const onThrown = (thrown: unknown): void => {
    // Redlock's `throw signal.error` throws undefined here, which a caller may take for success.
    const error = thrown === undefined ? knownLoss(ownedLease) : withoutOtherWork(thrown);
    Lease.disposeThen(lease, (failure) => {
      if (failure !== undefined) suppress(error, failure);
      result.reject(error);
    });
  };
  const onDone = (value: Result): void => {
    const refusal = lazyRefusal(lease.name, value);
    const known = knownLoss(ownedLease);
    Lease.disposeThen(lease, (failure, wasDoneElsewhere) => {
      const lost = known ?? (wasDoneElsewhere ? releasedByAnother() : lossOf(failure, ownedLease));
      if (lost !== undefined) result.reject(lostDuring(lease.name, lost, value));
      else if (refusal !== undefined) result.reject(refusal);
      else result.resolve(value);
    });
  };
  try {
    Promise.resolve(work()).then(onDone, onThrown);
  } catch (error) {
    onThrown(error);
  }
}

/** Why the lease has ended, also by close(). Undefined if it is held, or the work released it. */
function knownLoss({ hold }: OwnedLease): HoldfastError | undefined {
  return hold.isLive ? undefined : hold.error;
}

/** Copies a nested withLock's error without `workReturned`, which is not true of the outer work. */
function withoutOtherWork(error: unknown): unknown {
  if (!(error instanceof HoldfastError && error.details.workReturned)) return error;
  const { message, outcome } = error;
  const details = { ...error.details, workReturned: false };
  return new HoldfastError(error.number, { message, outcome, details, cause: error });
}

/** These ends cannot precede the safe deadline, by which the work had returned, so are no loss. */
const EXPIRIES: readonly (LeaseEnd | undefined)[] = ['expired', 'session_expired', 'max_hold'];

/** The failure of a release, if it shows that the lease may have ended while the work ran. */
function lossOf(failure: HoldfastError | undefined, lease: OwnedLease): HoldfastError | undefined {
  if (failure?.number !== ErrorCode.StaleLease) return undefined;
  const { leaseEnd } = failure.details;
  // This process closed the session after the work, or the work would have been told.
  const isOwnClose = leaseEnd === 'session_closed' && lease.isSessionClosedHere;
  return isOwnClose || EXPIRIES.includes(leaseEnd) ? undefined : failure;
}

function releasedByAnother(): HoldfastError {
  const message = 'somebody else has released it by its id';
  return new HoldfastError(ErrorCode.StaleLease, { message, details: { leaseEnd: 'released' } });
}

function lostDuring(name: string, lost: HoldfastError, value: unknown): HoldfastError {
  const what = `the lease of ${name} was lost before the work under it ended`;
  const cause = lost.details.leaseEnd === undefined ? '' : ` (${lost.details.leaseEnd})`;
  return new HoldfastError(lost.number, {
    message: `${what}${cause}: ${lost.message}`,
    outcome: 'unknown',
    details: { ...lost.details, value, workReturned: true },
    cause: lost,
  });
}
