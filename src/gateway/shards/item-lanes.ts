/**
 * Paces the items of batches that go to another shard. Each takes a connection and costs far more
 * than an item that is served here, so a few batches could stall the event loop.
 *
 * Invariant: a group has at most HTTP_BATCH_PROXIED_MAX items under way, and an item that is
 * refused has not been sent. Each group has its own queue, so a shard that is down delays no other.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../collections/assert.js';
import { isBeyondShare } from '../../replica/quotas/share.js';
import type { HttpCall } from '../http/http-call.js';
import { deadlineOf } from '../http/request-head.js';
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
  readonly queue = new Set<Wake>();
  readonly queuedByTenant = new Map<string, number>();

  get canStart(): boolean {
    return this.queue.size > 0 && this.running < HTTP_BATCH_PROXIED_MAX;
  }

  hasRoomFor(tenant: string): boolean {
    const [own, most] = [this.queuedByTenant.get(tenant) ?? 0, HTTP_BATCH_PROXIED_QUEUED_MAX];
    return this.queue.size < most && !isBeyondShare(own, this.queue.size, most);
  }

  count(tenant: string, change: 1 | -1): void {
    const now = (this.queuedByTenant.get(tenant) ?? 0) + change;
    if (now === 0) this.queuedByTenant.delete(tenant);
    else this.queuedByTenant.set(tenant, now);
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
    for (const { queue } of this.groups.values()) for (const wake of queue) wake(false);
  }

  private enter(group: Group, tenant: string, waitMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const wake: Wake = (hasLane) => {
        clearTimeout(timer);
        group.queue.delete(wake);
        group.count(tenant, -1);
        resolve(hasLane);
      };
      const timer = setTimeout(wake, waitMs, false);
      group.queue.add(wake);
      group.count(tenant, 1);
      this.schedule(group);
    });
  }

  private schedule(group: Group): void {
    if (this.isScheduled || !group.canStart) return;
    this.isScheduled = true;
    setImmediate(this.startOldest);
  }

  private readonly startOldest = (): void => {
    this.isScheduled = false;
    for (const group of this.groups.values()) {
      for (let count = 0; count < STARTS_PER_ROUND && group.canStart; count += 1) {
        const [oldest] = group.queue;
        group.running += 1;
        oldest?.(true);
      }
      this.schedule(group);
    }
  };
}
