/**
 * Rate buckets by key. A bucket holds one second of its rate, so one that was unused for a second
 * is full and can be forgotten, unless it is in debt.
 */

import { assert } from '../../collections/assert.js';
import { US_PER_S } from '../../collections/units.js';
import { RATE_BUCKETS_MAX, RATE_DEBT_S_MAX } from '../limits.js';

const RETRY_MS_MAX = 1_000;

export class Bucket {
  constructor(
    public balance: number,
    public filledUs: number,
  ) {}

  refill(rate: number, nowUs: number): void {
    const elapsedUs = Math.max(0, nowUs - this.filledUs);
    this.balance = Math.min(rate, this.balance + (rate * elapsedUs) / US_PER_S);
    this.filledUs += elapsedUs;
  }

  /** Refills the bucket. Returns 0 if its balance covers `wanted`, else the ms until it does. */
  waitMs(rate: number, nowUs: number, wanted = 1): number {
    this.refill(rate, nowUs);
    if (this.balance >= wanted) return 0;
    return Math.min(RETRY_MS_MAX, Math.ceil((RETRY_MS_MAX * (wanted - this.balance)) / rate));
  }
}

export class RateBuckets {
  private young = new Map<string, Bucket>();
  private old = new Map<string, Bucket>();
  private readonly indebted = new Map<string, Bucket>();
  private turnedUs = 0;

  /** Returns the bucket of `key`. A new bucket starts full. */
  of(key: string, nowUs: number): Bucket {
    const known = this.young.get(key);
    if (known !== undefined) return known;
    const bucket =
      this.old.get(key) ?? this.indebted.get(key) ?? new Bucket(Number.POSITIVE_INFINITY, nowUs);
    if (this.young.size >= RATE_BUCKETS_MAX) this.turn(nowUs);
    this.young.set(key, bucket);
    return bucket;
  }

  /** Charges `cost` whatever the balance is. Returns the part that exceeds the greatest debt. */
  charge(key: string, rate: number, cost: number, nowUs: number): number {
    assert(cost >= 0, 'a charge never adds to a balance');
    const bucket = this.of(key, nowUs);
    bucket.refill(rate, nowUs);
    const left = bucket.balance - cost;
    bucket.balance = Math.max(left, -rate * RATE_DEBT_S_MAX);
    if (bucket.balance < 0) this.indebted.set(key, bucket);
    return bucket.balance - left;
  }

  /** Returns 0 if the bucket owes nothing, else the ms after which to ask again. */
  debtMs(key: string, rate: number, nowUs: number): number {
    return this.indebted.has(key) ? this.of(key, nowUs).waitMs(rate, nowUs, 0) : 0;
  }

  onTick(nowUs: number): void {
    const isEmpty = this.young.size + this.old.size + this.indebted.size === 0;
    if (!isEmpty && nowUs - this.turnedUs >= US_PER_S) this.turn(nowUs);
  }

  private turn(nowUs: number): void {
    this.old = this.young;
    this.young = new Map();
    this.turnedUs = nowUs;
    for (const [key, { balance, filledUs }] of this.indebted) {
      const isPaid = balance >= 0 || nowUs - filledUs > (RATE_DEBT_S_MAX + 1) * US_PER_S;
      if (isPaid) this.indebted.delete(key);
    }
  }
}
