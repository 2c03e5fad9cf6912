/**
 * Decides when a batch starts. A few connections can offer more batched work than the cluster does
 * in a second, and a renewal would wait behind all of it. So batches wait here, unparsed.
 *
 * Invariant: a batch starts only while `running` < HTTP_BATCH_RUNNING_MAX, and while this round of
 * the event loop has time left. Tenants take turns. The urgent batches of one start first, and
 * otherwise they start in order.
 */
import { assert } from '../../../collections/assert.js';
import { InputBudget } from '../../../net/input-budget.js';
import { isBeyondShare } from '../../../replica/quotas/share.js';
import { HTTP_BATCH_RUNNING_MAX, HTTP_BATCHES_QUEUED_MAX } from '../../limits.js';

/**
 * Node.js accepts one connection in each round of the event loop, and a round that starts batches
 * is long. These short ones come first, so that a renewal on a new connection gets in.
 */
const ROUNDS_BEFORE_START = 16;

interface TenantQueue {
  readonly urgent: (() => void)[];
  readonly others: (() => void)[];
}

const lengthOf = ({ urgent, others }: TenantQueue): number => urgent.length + others.length;

export class BatchQueue {
  /** The items that this node's shard has yet to answer. */
  private running = 0;
  private queued = 0;
  /** The tenant whose turn is next comes first. No queue is empty. */
  private readonly byTenant = new Map<string, TenantQueue>();
  private readonly budget: InputBudget;
  private isScheduled = false;

  constructor(onSocketWork: () => void) {
    this.budget = new InputBudget(onSocketWork);
  }

  /** True if a new batch need not be queued. */
  get isFree(): boolean {
    return this.queued === 0 && this.hasRoom;
  }

  run(start: () => void): void {
    const startMs = performance.now();
    start();
    this.budget.charge(performance.now() - startMs);
  }

  /** Returns false if the queue, or the tenant's share of it, is full. */
  add(tenant: string, isUrgent: boolean, start: () => void): boolean {
    const own = this.byTenant.get(tenant) ?? { urgent: [], others: [] };
    const most = HTTP_BATCHES_QUEUED_MAX;
    if (this.queued >= most || isBeyondShare(lengthOf(own), this.queued, most)) return false;
    (isUrgent ? own.urgent : own.others).push(start);
    this.byTenant.set(tenant, own);
    this.queued += 1;
    this.schedule();
    return true;
  }

  count(change: 1 | -1): void {
    this.running += change;
    assert(this.running >= 0, 'an item of a batch ends once');
    this.schedule();
  }

  private get hasRoom(): boolean {
    const isSpent = this.budget.mustWait(Number.POSITIVE_INFINITY, -1);
    return this.running < HTTP_BATCH_RUNNING_MAX && !isSpent;
  }

  /** An item is answered inside the replica's turn, where no request may begin. */
  private schedule(): void {
    if (this.isScheduled || this.queued === 0 || this.running >= HTTP_BATCH_RUNNING_MAX) return;
    this.isScheduled = true;
    setImmediate(this.drain, ROUNDS_BEFORE_START);
  }

  private readonly drain = (roundsLeft: number): void => {
    if (roundsLeft > 0) {
      setImmediate(this.drain, roundsLeft - 1);
      return;
    }
    // A tenant that is set again goes to the end, where this loop meets it again.
    for (const [tenant, own] of this.byTenant) {
      if (!this.hasRoom) break;
      const start = (own.urgent.shift() ?? own.others.shift()) as () => void;
      this.queued -= 1;
      this.byTenant.delete(tenant);
      if (lengthOf(own) > 0) this.byTenant.set(tenant, own);
      this.run(start);
    }
    this.isScheduled = false;
    this.schedule();
  };
}
