/** Tells the program's `onActivity` hook what the client does, for metrics. */
import { AsyncResource } from 'node:async_hooks';
import { shown } from './arguments.js';
import type { Counters } from './counters.js';
import { badRequest } from './errors.js';

/** One report. Each `acquired` is followed by exactly one `released` or `lost`. */
export interface Activity {
  readonly kind: 'acquired' | 'acquire_failed' | 'released' | 'lost' | 'renewed' | 'renewal_failed';
  /** The full name of the lock, or the first of a set. It is empty for a renewal. */
  readonly name: string;
  /** How long the acquire or the renewal took, or for how long the lease was held. */
  readonly durationMs: number;
  /** Why the acquire or the renewal failed, or the lease was lost. */
  readonly error?: Error;
}

export type Report = (activity: Activity) => void;

/** The hook must not inherit the locks of whichever withLock has caused the report. */
const ROOT_SCOPE = new AsyncResource('holdfast');

/**
 * The hook runs in a microtask, so that it never sees the client halfway through a step. Throws
 * BAD_REQUEST `on_activity`.
 */
export function reportTo(hook: Report | undefined, counters: Counters): Report | undefined {
  if (hook === undefined) return undefined;
  if (typeof hook !== 'function') {
    throw badRequest('on_activity', `onActivity is ${shown(hook)}, wanted a function`);
  }
  const count = (): void => {
    counters.hookFailures += 1;
  };
  return (activity) =>
    ROOT_SCOPE.runInAsyncScope(() => void Promise.resolve(activity).then(hook).catch(count));
}
