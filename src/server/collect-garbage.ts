/**
 * Starts the garbage collections that V8 would start too late, because a node makes few objects.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MIB } from '../collections/units.js';
import { LOG_WINDOW_BYTES } from '../limits.js';

/** V8 begins to mark the heap whenever array buffers have grown by 64 MiB. */
const TRIGGER_BYTES = 65 * MIB;
/**
 * An entry leaves memory before its second collection, which would move it to the old generation.
 */
const YOUNG_ENTRY_BYTES_MAX = 2 * LOG_WINDOW_BYTES;

/**
 * Starts a full collection, without which a quiet node might keep dropped arrays for hours. Unlike
 * `gc()`, it marks in small steps. The buffer is never written, so it takes no memory.
 */
export function collectSoon(): void {
  new ArrayBuffer(TRIGGER_BYTES);
}

type Collect = (options: { type: 'minor' }) => void;

/** Only a context that is created while the flag is set has `gc`. */
function findCollect(): Collect | undefined {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('globalThis.gc') as Collect | undefined;
  setFlagsFromString('--no-expose-gc');
  return collect;
}

/**
 * Returns a function that counts the bytes of applied entries, and collects the young generation
 * after every few MiB. Entries and socket reads are large buffers behind tiny objects, so they
 * would reach V8's 64 MiB, and cause a full collection, long before the young generation is full.
 */
export function youngCollector(): (entryBytes: number) => void {
  let bytes = 0;
  let collect: Collect | undefined;
  return (entryBytes) => {
    bytes += entryBytes;
    if (bytes < YOUNG_ENTRY_BYTES_MAX) return;
    bytes = 0;
    collect ??= findCollect();
    collect?.({ type: 'minor' });
  };
}
