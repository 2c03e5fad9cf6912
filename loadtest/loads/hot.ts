/**
 * One contended lock: each holder releases at once and queues again. Checks that grants follow
 * queue order. One handover is a release, a commit and the grant to the next waiter.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { Meter } from '../meters/meter.js';
import { DEFAULT_TTL, Fleet, type FleetHandler, type Leader, type VirtualClient } from './fleet.js';
import { type Load, REQUEST_DEADLINE_MS } from './load.js';

/** Longer than any queue here takes. */
const WAIT_MS = 600_000;

export interface HotOptions {
  readonly leader: Leader;
  readonly connections: number;
  readonly waiters: number;
  readonly sessionTtlMs: number;
}

export class Hot implements Load, FleetHandler {
  readonly meter = new Meter();
  /** Grants while recording. */
  handOvers = 0;
  private readonly fleet: Fleet;
  private readonly name = Buffer.from('load/hot');
  /** The last queue position granted, per connection; a connection's replies are in log order. */
  private readonly lastPlaces: Float64Array;
  private isStopping = false;

  constructor(options: HotOptions) {
    const virtualClients = options.waiters + 1;
    this.fleet = new Fleet(
      { ...options, virtualClients, sessions: virtualClients, deadlineMs: REQUEST_DEADLINE_MS },
      this.meter,
      this,
    );
    this.lastPlaces = new Float64Array(options.connections);
  }

  get bytes(): number {
    return this.fleet.bytes;
  }

  open(): Promise<void> {
    return this.fleet.open();
  }

  start(): void {
    this.isStopping = false;
    for (const virtualClient of this.fleet.virtualClients) this.enter(virtualClient);
  }

  /** From now on each holder releases without queueing again, until the queue is empty. */
  async stop(): Promise<void> {
    this.isStopping = true;
    await this.fleet.drain(WAIT_MS);
  }

  close(): Promise<void> {
    return this.fleet.close();
  }

  onAnswer(virtualClient: VirtualClient, kind: number): void {
    if (kind === CommandKind.Acquire && virtualClient.isHolding) {
      this.onGranted(virtualClient);
      virtualClient.lane.release(virtualClient, performance.now());
    } else if (!this.isStopping) {
      this.enter(virtualClient);
    }
  }

  onQueued(): void {
    // Its grant comes in time.
  }

  private enter(virtualClient: VirtualClient): void {
    virtualClient.lane.acquire(virtualClient, this.name, performance.now(), DEFAULT_TTL, WAIT_MS);
  }

  private onGranted(virtualClient: VirtualClient): void {
    if (this.meter.isRecording) this.handOvers += 1;
    if (virtualClient.place === 0) return; // The lock was free.
    const { number } = virtualClient.lane;
    const last = this.lastPlaces[number] as number;
    if (virtualClient.place <= last)
      this.meter.onWrong(`place ${virtualClient.place} granted after ${last}`);
    this.lastPlaces[number] = virtualClient.place;
  }
}
