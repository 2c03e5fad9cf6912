/**
 * Paces the items of batches that go to another shard. Each takes a connection and costs far more
 * than an item that is served here, so a few batches could stall the event loop.
 *
 * Invariant: a group has at most HTTP_BATCH_PROXIED_MAX items under way, and an item that is
 * refused has not been sent. Each group has its own queue, so a shard that is down delays no other.
 * Within a group, tenants take turns.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../collections/assert.js';
import { isBeyondShare } from '../../replica/quotas/share.js';
import type { HttpCall } from '../http/requests/http-call.js';
import { deadlineOf } from '../http/requests/request-head.js';
import { HTTP_BATCH_PROXIED_MAX, HTTP_BATCH_PROXIED_QUEUED_MAX } from '../limits.js';

/**
 * Node.js accepts one connection in each round of the event loop. Long rounds would therefore keep
 * out a client that needs a new connection for its renewal.
 */
const STARTS_PER_ROUND = 4;
/** A refused item counts as running for this long, so that refusals do not fill those rounds. */
const REFUSAL_PAUSE_MS = 100;

/** Ends the wait of a queued item, and tells it whether it has a lane. */
type Wake = (hasLane: boolean) => void;

class Group {
  running = 0;
  private queued = 0;
  /** The tenant whose turn is next comes first. No queue is empty. */
  private readonly byTenant = new Map<string, Set<Wake>>();

  get canStart(): boolean {
    return this.queued > 0 && this.running < HTTP_BATCH_PROXIED_MAX;
  }

  hasRoomFor(tenant: string): boolean {
    const [own, most] = [this.byTenant.get(tenant)?.size ?? 0, HTTP_BATCH_PROXIED_QUEUED_MAX];
    return this.queued < most && !isBeyondShare(own, this.queued, most);
  }

  add(tenant: string, wake: Wake): void {
    this.byTenant.set(tenant, (this.byTenant.get(tenant) ?? new Set()).add(wake));
    this.queued += 1;
  }

  remove(tenant: string, wake: Wake): void {
    const own = this.byTenant.get(tenant);
    assert(own?.delete(wake) === true, 'an item leaves its queue once');
    if (own.size === 0) this.byTenant.delete(tenant);
    this.queued -= 1;
  }

  /** Gives a lane to the oldest item of the next tenant, which then goes to the end. */
  startNext(): void {
    const [tenant, own] = this.byTenant.entries().next().value as [string, Set<Wake>];
    this.byTenant.delete(tenant);
    this.byTenant.set(tenant, own);
    this.running += 1;
    own.values().next().value?.(true);
  }

  refuseAll(): void {
    for (const own of this.byTenant.values()) for (const wake of own) wake(false);
  }
}

export class ItemLanes {
  private readonly groups = new Map<string, Group>();
  private isScheduled = false;

  /**
   * Calls `send` with what is left of the deadline, once the item has a lane in the group `key`.
   * Resolves with false if the queue is full, or if the deadline or the call ends first.
   */
  async run(
    key: string,
    tenant: string,
    call: Pick<HttpCall, 'head' | 'port' | 'isOver'>,
    send: (leftMs: number) => Promise<void>,
  ): Promise<boolean> {
    const group = this.groups.get(key) ?? new Group();
    this.groups.set(key, group);
    if (!group.hasRoomFor(tenant)) {
      await delay(REFUSAL_PAUSE_MS);
      return false;
    }
    const deadlineMs = deadlineOf(call.head);
    const untilMs = performance.now() + deadlineMs;
    call.port.onProxied?.();
    if (!(await this.enter(group, tenant, deadlineMs))) return false;
    assert(group.running <= HTTP_BATCH_PROXIED_MAX, 'an item is sent only in a lane');
    try {
      if (call.isOver) return false;
      await send(untilMs - performance.now());
      return true;
    } finally {
      group.running -= 1;
      this.schedule(group);
    }
  }

  /** Refuses the items that wait. */
  close(): void {
    for (const group of this.groups.values()) group.refuseAll();
  }

  private enter(group: Group, tenant: string, waitMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const wake: Wake = (hasLane) => {
        clearTimeout(timer);
        group.remove(tenant, wake);
        resolve(hasLane);
      };
      const timer = setTimeout(wake, waitMs, false);
      group.add(tenant, wake);
      this.schedule(group);
    });
  }

  private schedule(group: Group): void {
    if (this.isScheduled || !group.canStart) return;
    this.isScheduled = true;
    setImmediate(this.startSome);
  }

  private readonly startSome = (): void => {
    this.isScheduled = false;
    for (const group of this.groups.values()) {
      for (let count = 0; count < STARTS_PER_ROUND && group.canStart; count += 1) group.startNext();
      this.schedule(group);
    }
  };
}
