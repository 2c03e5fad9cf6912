/** Derives the bound on the lock state from the memory that a node may use. */
import { totalmem } from 'node:os';
import { MIB } from '../collections/units.js';

/** The process needs this much for its threads, connections, log buffers and the ring of events. */
const BASE_BYTES = 384 * MIB;
/** A node holds the state itself, the snapshot worker's copy, and two for the history reader. */
const STATE_COPIES = 4;

export const MEMORY_BYTES_LEAST = 512 * MIB;

/** Returns the limit of this process's cgroup, or else the machine's memory. */
export function memoryAvailable(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}

/** A node with less than MEMORY_BYTES_LEAST gets the same bound as one with that much. */
export function stateBytesMaxFor(memoryBytes: number): number {
  return Math.floor((Math.max(memoryBytes, MEMORY_BYTES_LEAST) - BASE_BYTES) / STATE_COPIES);
}
