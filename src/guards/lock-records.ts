/**
 * Two numbers for each of the most recently used locks, in bounded memory.
 *
 * They are kept in typed arrays, under a 53-bit hash of the name. A Map of objects takes about
 * 2 µs more for each new name, a tenth of a Redis call, because the garbage collector moves them.
 */
import { REMEMBERED_LOCKS_MAX } from './limits.js';

/** A slot has the hash, which is 0 if it is empty, and then the two numbers. */
const SLOT = 3;
const SLOTS_LEAST = 4;

function hashOf(lock: string): number {
  let [low, high] = [0x811c_9dc5, 0x9e37_79b9];
  for (let at = 0; at < lock.length; at += 1) {
    const code = lock.charCodeAt(at);
    low = Math.imul(low ^ code, 0x85eb_ca6b);
    high = Math.imul(high ^ code, 0xc2b2_ae35);
    low ^= low >>> 15;
    high ^= high >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0) || 1;
}

/** The offset of the slot that has this hash, or else of an empty one. */
function find(table: Float64Array, hash: number): number {
  let at = (hash & (table.length / SLOT - 1)) * SLOT;
  while (table[at] !== hash && table[at] !== 0) at = (at + SLOT) % table.length;
  return at;
}

export class LockRecords {
  /** The number of slots is a power of two, and at least twice `#count`. */
  #recent = new Float64Array(SLOTS_LEAST * SLOT);
  #earlier = new Float64Array(SLOT);
  #count = 0;

  /** Zeros for a lock that is not known. */
  get(lock: string): [number, number] {
    const hash = hashOf(lock);
    const table = this.#recent[find(this.#recent, hash)] === hash ? this.#recent : this.#earlier;
    const at = find(table, hash);
    return [table[at + 1] as number, table[at + 2] as number];
  }

  set(lock: string, first: number, second: number): void {
    if (2 * this.#count * SLOT >= this.#recent.length) this.#makeRoom();
    const hash = hashOf(lock);
    const table = this.#recent;
    const at = find(table, hash);
    if (table[at] === 0) this.#count += 1;
    table[at] = hash;
    table[at + 1] = first;
    table[at + 2] = second;
  }

  #makeRoom(): void {
    const full = this.#recent;
    if (this.#count >= REMEMBERED_LOCKS_MAX / 2) {
      this.#earlier = full;
      this.#recent = new Float64Array(full.length);
      this.#count = 0;
      return;
    }
    this.#recent = new Float64Array(2 * full.length);
    for (let at = 0; at < full.length; at += SLOT) {
      const hash = full[at] as number;
      if (hash !== 0) this.#recent.set(full.subarray(at, at + SLOT), find(this.#recent, hash));
    }
  }
}
