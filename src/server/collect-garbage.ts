/** Starts a garbage collection. A quiet node might otherwise keep dropped arrays for hours. */
import { MIB } from '../collections/units.js';

/** V8 begins to mark the heap whenever array buffers have grown by 64 MiB. */
const TRIGGER_BYTES = 65 * MIB;

/**
 * Unlike `gc()`, this needs no flag, and marks in small steps. The buffer is never written, so it
 * takes no memory.
 */
export function collectSoon(): void {
  new ArrayBuffer(TRIGGER_BYTES);
}
