/** The names that a chaos run locks, such as `chaos/4/17`: a group, and the time of the run. */
import type { Prng } from '../../src/collections/prng.js';

export const PREFIX = 'chaos/';
export const GROUPS = 6;
/** The names of the last groups are also taken in shared mode. */
const EXCLUSIVE_GROUPS = 4;
/** Locks get new names this often, so that each has a history that can be searched. */
const EPOCH_MS = 5_000;

export function prefixOf(group: number): string {
  return `${PREFIX}${group}/`;
}

/** A lock of this moment. */
export function drawLock(prng: Prng): string {
  return `${prefixOf(prng.below(GROUPS))}${Math.floor(performance.now() / EPOCH_MS)}`;
}

export function mayBeShared(lock: string): boolean {
  return Number(lock.split('/')[1]) >= EXCLUSIVE_GROUPS;
}
