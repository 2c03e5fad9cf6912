/** The withLocks that enclose the running async context. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Handle } from './handle.js';
import type { OwnedLease } from './owned-lease.js';

export interface Held {
  /** Identifies its client. */
  readonly owner: object;
  readonly handle: Handle;
}

/** The innermost comes first. */
export const storage = new AsyncLocalStorage<readonly Held[]>();
export const NOTHING: readonly Held[] = [];

/**
 * A lease that was lost or closed still counts, so that entering it reports that. Otherwise a call
 * inside the old work would get a new token, and could write what that work has read.
 */
export function isOpen({ handle }: Held): boolean {
  return !handle.isReleased;
}

/** The leases of all running withLocks that enclose the caller, of whichever client. */
export function enclosingLeases(): OwnedLease[] {
  return (storage.getStore() ?? NOTHING).filter(isOpen).map(({ handle }) => handle.ownedLease);
}
