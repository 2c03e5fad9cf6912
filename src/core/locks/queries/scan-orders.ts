/**
 * The orders in which a search visits lock slots. Both are scrambled: in the order of their names
 * or ages, each lock could be a new best. Entries may be applied between two calls, so a slot may
 * have been freed or reused.
 */
import type { MachineState } from '../machine-state.js';
import { NONE } from '../tables/table.js';

const BLOCK_BITS = 8;
const BLOCK_SLOTS = 1 << BLOCK_BITS;
const CHUNK_SLOTS = 16_384;
/** A prime above CHUNK_SLOTS, so that its multiples reach every position of a chunk. */
const CHUNK_STRIDE = 26_513;
const GOLDEN_RATIO = 0.618;
/** UTF-8 has no such byte. */
const ABOVE_ALL = 0xff;

export interface ScanOrder {
  /** The next slot; NONE after the last. */
  next(): number;
}

/** Every slot of the table. */
export class TableScan implements ScanOrder {
  private position = 0;
  /** A power of two. */
  private readonly blocks: number;
  private readonly stride: number;

  constructor(private readonly state: MachineState) {
    this.blocks = 1 << (32 - Math.clz32(Math.max(0, state.locks.slots.highest) >> BLOCK_BITS));
    this.stride = Math.floor(this.blocks * GOLDEN_RATIO) | 1;
  }

  next(): number {
    for (
      let at = this.position;
      at < this.blocks * BLOCK_SLOTS;
      at = (at | (BLOCK_SLOTS - 1)) + 1
    ) {
      const block = Math.imul(at >> BLOCK_BITS, this.stride) & (this.blocks - 1);
      const slot = (block << BLOCK_BITS) | (at & (BLOCK_SLOTS - 1));
      this.position = at + 1;
      if (slot <= this.state.locks.slots.highest) return slot;
    }
    return NONE;
  }
}

/** Only the locks under some disjoint prefixes, so that those of other tenants cost nothing. */
export class PrefixScan implements ScanOrder {
  private chunk: number[] = [];
  private taken = 0;
  /** Where the next chunk begins: a prefix, and a name under it, or null for its start. */
  private prefixAt = 0;
  private from: Uint8Array | null = null;

  constructor(
    private readonly state: MachineState,
    private readonly prefixes: readonly Uint8Array[],
  ) {}

  next(): number {
    while (this.taken === this.chunk.length) {
      const prefix = this.prefixes[this.prefixAt];
      if (prefix === undefined) return NONE;
      this.gather(prefix);
    }
    this.taken += 1;
    return this.chunk[(this.taken * CHUNK_STRIDE) % this.chunk.length] as number;
  }

  private gather(prefix: Uint8Array): void {
    const { locks, store } = this.state;
    const end = this.seek(Uint8Array.of(...prefix, ABOVE_ALL));
    this.chunk = [];
    this.taken = 0;
    let slot = this.seek(this.from ?? prefix);
    for (; slot !== end && this.chunk.length < CHUNK_SLOTS; slot = locks.order.nextSlot()) {
      this.chunk.push(slot);
    }
    this.from = slot === end ? null : store.copyOf(locks.name[slot] as number);
    if (slot === end) this.prefixAt += 1;
  }

  /** The first lock at or after this name. */
  private seek(name: Uint8Array): number {
    const { order } = this.state.locks;
    order.seek(name, 0, name.length, false);
    return order.nextSlot();
  }
}
