/**
 * Token buckets by key. A bucket holds one second of its rate, so one that was unused for a second
 * is full and can be forgotten.
 */

import { US_PER_S } from '../../collections/units.js';
import { RATE_BUCKETS_MAX } from '../limits.js';

const RETRY_MS_MAX = 1_000;

export class Bucket {
  constructor(
    public tokens: number,
    public filledUs: number,
  ) {}

  /** Refills the bucket. Returns 0 if it has a token, else the ms until it has one. */
  waitMs(rate: number, nowUs: number): number {
    this.tokens = Math.min(rate, this.tokens + (rate * (nowUs - this.filledUs)) / US_PER_S);
    this.filledUs = nowUs;
    if (this.tokens >= 1) return 0;
    return Math.min(RETRY_MS_MAX, Math.ceil((RETRY_MS_MAX * (1 - this.tokens)) / rate));
  }
}

export class RateBuckets {
  private young = new Map<string, Bucket>();
  private old = new Map<string, Bucket>();
  private turnedUs = 0;

  /** A new bucket is full. */
  of(key: string, nowUs: number): Bucket {
    const known = this.young.get(key);
    if (known !== undefined) return known;
    const bucket = this.old.get(key) ?? new Bucket(Number.POSITIVE_INFINITY, nowUs);
    if (this.young.size >= RATE_BUCKETS_MAX) this.turn(nowUs);
    this.young.set(key, bucket);
    return bucket;
  }

  onTick(nowUs: number): void {
    const isEmpty = this.young.size + this.old.size === 0;
    if (!isEmpty && nowUs - this.turnedUs >= US_PER_S) this.turn(nowUs);
  }

  private turn(nowUs: number): void {
    this.old = this.young;
    this.young = new Map();
    this.turnedUs = nowUs;
  }
}
