/** Lists the locks under a prefix, from all shards that have some, in byte order. */
import { assert } from '../../collections/assert.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { isHoldfastError } from '../errors.js';
import { nameAt, summariesAt } from '../lock-view.js';
import type { LockSummary } from '../row-views.js';
import type { Router } from './router.js';
import type { Shard } from './shard.js';
import { markShard } from './shard-mark.js';

export interface ListPlan {
  readonly prefix: string;
  readonly limit: number | null;
  readonly stale: boolean;
  /** Each page has this deadline. */
  readonly deadlineMs: number;
}

interface Part {
  readonly shard: Shard;
  /** The rest of the shard's page, in reverse order. */
  locks: LockSummary[];
  cursor: string | null;
  hasMore: boolean;
}

export class MergedList {
  #parts: Part[] = [];
  /** A sole owner is asked for the whole prefix, and refuses if the client's map is wrong. */
  #isPartial = false;

  constructor(
    private readonly router: Router,
    private readonly plan: ListPlan,
    private after: string | null,
  ) {
    const owners = router.ownersUnder(plan.prefix);
    if (owners.length === 1) this.#startAt(owners);
  }

  /** Resolves with the next locks, which may be none, or with undefined at the end of the list. */
  async next(): Promise<LockSummary[] | undefined> {
    const { router, plan } = this;
    const isDrained = ({ locks, hasMore }: Part): boolean => hasMore && locks.length === 0;
    if (this.#parts.length === 0) {
      const timeLeft = router.timeLeft(plan.deadlineMs);
      this.#startAt(await router.confirmedOwners(plan.prefix, timeLeft, plan.stale));
      this.#isPartial = true;
    }
    if (this.#parts.every(({ locks, hasMore }) => !hasMore && locks.length === 0)) return undefined;
    await Promise.all(this.#parts.filter(isDrained).map((part) => this.#fill(part)));
    const merged: LockSummary[] = [];
    while (!this.#parts.some(isDrained)) {
      const lock = this.#takeLeast();
      if (lock === undefined) break;
      // A lock that moved between the reads of two pages can be in both.
      if (lock.name !== this.after) merged.push(lock);
      this.after = lock.name;
    }
    return merged;
  }

  #startAt(owners: readonly Shard[]): void {
    this.#parts = owners.map((shard) => ({ shard, locks: [], cursor: this.after, hasMore: true }));
  }

  /** Reads the next page of a part. It drops all parts if the owners have changed. */
  async #fill(part: Part): Promise<void> {
    const { router, plan } = this;
    assert(part.hasMore && part.locks.length === 0, 'a page replaces only one that is used up');
    const { shard, cursor } = part;
    const partial = this.#isPartial || null;
    const operation = operationOf(Commands.List, { ...plan, cursor, partial });
    const isObsolete = (): boolean => !router.ownersUnder(plan.prefix).includes(shard);
    const page = await router.mapCache
      .whileCurrent(shard, shard.read(operation, plan.deadlineMs), isObsolete)
      .catch((error: unknown) => {
        if (partial || !isHoldfastError(error, 'CROSS_SHARD')) throw error;
      });
    if (page === undefined) {
      this.#parts = [];
      return;
    }
    const { addresses } = shard.leader;
    part.locks = [...summariesAt(page, 0)].map((lock) => markShard(lock, addresses)).reverse();
    part.hasMore = page.fields[1] !== null;
    if (part.hasMore) part.cursor = nameAt(page.fields, 1);
  }

  #takeLeast(): LockSummary | undefined {
    let least: LockSummary[] | undefined;
    for (const { locks } of this.#parts) {
      if (locks.length === 0) continue;
      if (least === undefined || Buffer.compare(nextName(locks), nextName(least)) < 0)
        least = locks;
    }
    return least?.pop();
  }
}

function nextName(locks: readonly LockSummary[]): Buffer {
  const lock = locks.at(-1);
  assert(lock !== undefined, 'only parts that have a lock are compared');
  return Buffer.from(lock.name);
}
