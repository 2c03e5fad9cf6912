/**
 * The closed loop: each virtual client repeatedly acquires and releases a lock of its own. Those of
 * one connection share a session, like the callers of one client. Every reply is checked.
 */

import { Meter } from '../meters/meter.js';
import {
  Fleet,
  type FleetHandler,
  type Leader,
  sharedSessions,
  type VirtualClient,
} from './fleet.js';
import { type Load, makeNames, REQUEST_DEADLINE_MS, RoundRobin } from './load.js';

export interface ClosedLoopOptions {
  readonly leader: Leader;
  readonly connections: number;
  readonly inflight: number;
  readonly names: number;
  readonly sessionTtlMs: number;
  /** Prefix of every lock name, so that two loads on one cluster do not collide. */
  readonly stem?: string;
  /** Names with a lower hash slot are left out, because another shard has them. */
  readonly firstSlot?: number;
  /** Codes that are no errors. */
  readonly refusalCodes?: readonly number[];
}

export class ClosedLoop implements Load, FleetHandler {
  readonly meter: Meter;
  private readonly fleet: Fleet;
  private readonly names: RoundRobin;
  private isStopping = false;

  constructor(options: ClosedLoopOptions) {
    const { inflight } = options;
    this.meter = new Meter(options.refusalCodes);
    this.fleet = new Fleet(
      {
        ...options,
        virtualClients: inflight,
        sessions: sharedSessions(options.connections, inflight),
        deadlineMs: REQUEST_DEADLINE_MS,
        isChained: true,
      },
      this.meter,
      this,
    );
    this.names = new RoundRobin(makeNames(options.names, options.stem, options.firstSlot));
  }

  get bytes(): number {
    return this.fleet.bytes;
  }

  open(): Promise<void> {
    return this.fleet.open();
  }

  start(): void {
    this.isStopping = false;
    for (const virtualClient of this.fleet.virtualClients)
      this.next(virtualClient, performance.now());
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.fleet.drain(2 * REQUEST_DEADLINE_MS);
  }

  close(): Promise<void> {
    return this.fleet.close();
  }

  /** Closes every connection at once; sessions and leases stay. */
  leave(): void {
    this.isStopping = true;
    this.fleet.leave();
  }

  /** The next operation's latency starts where this one's ended, so no time goes unmeasured. */
  onAnswer(virtualClient: VirtualClient): void {
    if (!this.isStopping) this.next(virtualClient, virtualClient.lane.connection.receivedMs);
  }

  onQueued(): void {
    this.meter.onWrong('an uncontended acquire was queued');
  }

  private next(virtualClient: VirtualClient, nowMs: number): void {
    const { lane } = virtualClient;
    if (virtualClient.isHolding) lane.release(virtualClient, nowMs);
    else lane.acquire(virtualClient, this.names.take(), nowMs);
  }
}
