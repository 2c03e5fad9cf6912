/** Derives the bound on the lock state from the memory that a node may use. */
import { totalmem } from 'node:os';
import { MIB } from '../collections/units.js';

/** The process with its threads, connections, log buffers and the ring of events. */
const BASE_BYTES = 384 * MIB;
/** The state itself, the snapshot worker's copy, and two for the reader of the history. */
const STATE_COPIES = 4;

export const MEMORY_BYTES_LEAST = 512 * MIB;

/** The limit of this process's cgroup, or else the machine's memory. */
export function memoryAvailable(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
}

/** A node with less than MEMORY_BYTES_LEAST gets the bound of that much. */
export function stateBytesMaxFor(memoryBytes: number): number {
  return Math.floor((Math.max(memoryBytes, MEMORY_BYTES_LEAST) - BASE_BYTES) / STATE_COPIES);
}
