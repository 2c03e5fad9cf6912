/**
 * Stops the log before the disk is full, because LMDB's native code may abort on ENOSPC. The
 * ballast is released first.
 */

import fs from 'node:fs';
import { performance } from 'node:perf_hooks';
import { LOG_FREE_BYTES_MIN } from '../../limits.js';
import { freeBytesIn } from '../free-space.js';

/** Bytes written, and time, after which free space is measured again. */
const CHECK_BYTES = 1 << 20;
const CHECK_MS = 200;

/** Bytes that an ordinary user may still write on the disk that holds `directory`. */
export function freeBytesOf(directory: string): number {
  return freeBytesIn(fs.statfsSync(directory));
}

export class SpaceGuard {
  private freeBytes = 0;
  private writtenBytes = 0;
  private askedAtMs = Number.NEGATIVE_INFINITY;

  /**
   * @param ask returns the free bytes of the disk that holds `directory`
   * @param giveBack releases the ballast; false if there is none
   */
  constructor(
    private readonly directory: string,
    private readonly ask: (directory: string) => number,
    private readonly giveBack: (directory: string) => boolean,
  ) {}

  /** Throws when fewer than LOG_FREE_BYTES_MIN would be left after writing `bytes` more. */
  expect(bytes: number): void {
    const nowMs = performance.now();
    const isStale = this.writtenBytes >= CHECK_BYTES || nowMs - this.askedAtMs >= CHECK_MS;
    if (isStale) this.measure(nowMs);
    this.writtenBytes += bytes;
    if (this.hasSpace()) return;
    if (this.giveBack(this.directory)) {
      this.measure(nowMs);
      this.writtenBytes = bytes;
      if (this.hasSpace()) return;
    }
    throw new Error(
      `free space on the disk of ${this.directory}: the log stops below ${LOG_FREE_BYTES_MIN} ` +
        `bytes, there are ${this.freeBytes}`,
    );
  }

  private hasSpace(): boolean {
    return this.freeBytes - this.writtenBytes >= LOG_FREE_BYTES_MIN;
  }

  private measure(nowMs: number): void {
    this.freeBytes = this.ask(this.directory);
    this.writtenBytes = 0;
    this.askedAtMs = nowMs;
  }
}
