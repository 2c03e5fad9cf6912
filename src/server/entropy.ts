/**
 * Random bytes from the operating system, fetched in blocks to save system calls. Each byte is used
 * once and then wiped.
 */
import { randomFillSync, randomInt } from 'node:crypto';
import type { EntropyPort } from '../replica/ports.js';

const DRAW_BYTES = 16;
const BLOCK_BYTES = 256 * DRAW_BYTES;
const SEED_MAX = 2 ** 31;

export function drawSeed(): number {
  return randomInt(SEED_MAX);
}

/** Two secret u32 that seed the hash indexes. */
export function drawSeeds(): Uint32Array {
  return Uint32Array.of(drawSeed(), drawSeed());
}

export class SystemEntropy implements EntropyPort {
  private readonly block = new Uint8Array(BLOCK_BYTES);
  private used = BLOCK_BYTES;

  fill16(target: Uint8Array, offset: number): void {
    if (this.used === BLOCK_BYTES) {
      randomFillSync(this.block);
      this.used = 0;
    }
    for (let i = 0; i < DRAW_BYTES; i++) {
      target[offset + i] = this.block[this.used + i]!;
      this.block[this.used + i] = 0;
    }
    this.used += DRAW_BYTES;
  }
}
