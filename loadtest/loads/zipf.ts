/**
 * A load whose lock names follow a Zipf distribution, so acquires of popular names wait. A queued
 * acquire does not count as in flight, and a busy name is not redrawn. WAIT_TIMEOUT is counted
 * separately and not as an operation.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { Meter } from '../meters/meter.js';
import { ClientRing } from './client-ring.js';
import { DEFAULT_TTL, Fleet, type FleetHandler, type Leader, type VirtualClient } from './fleet.js';
import { type Load, makeNames, REQUEST_DEADLINE_MS, Zipf } from './load.js';

const EXPONENT = 0.99;
const SEED = 1;
/** How long an acquire stands in its queue at most. */
export const ZIPF_WAIT_MS = 1_000;

export interface ZipfOptions {
  readonly leader: Leader;
  readonly connections: number;
  /** Requests being decided at once. */
  readonly inflight: number;
  /** Acquires that may stand in queues beside them. */
  readonly parked: number;
  readonly names: number;
  readonly sessionTtlMs: number;
}

export class ZipfLoad implements Load, FleetHandler {
  readonly meter = new Meter([OutcomeCode.WaitTimeout]);
  /** Most acquires that stood in queues at once. */
  parkedMost = 0;
  private parked = 0;
  private readonly fleet: Fleet;
  private readonly names: readonly Uint8Array[];
  private readonly zipf: Zipf;
  private readonly idle: ClientRing;
  private readonly inflight: number;
  private isStopping = false;

  constructor(options: ZipfOptions) {
    const virtualClients = options.inflight + options.parked;
    this.inflight = options.inflight;
    this.fleet = new Fleet(
      { ...options, virtualClients, sessions: virtualClients, deadlineMs: REQUEST_DEADLINE_MS },
      this.meter,
      this,
    );
    this.names = makeNames(options.names, 'zipf');
    this.zipf = new Zipf(options.names, EXPONENT, SEED);
    this.idle = new ClientRing(virtualClients);
  }

  get bytes(): number {
    return this.fleet.bytes;
  }

  async open(): Promise<void> {
    await this.fleet.open();
    for (const virtualClient of this.fleet.virtualClients) this.idle.push(virtualClient);
  }

  start(): void {
    this.fill();
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.fleet.drain(ZIPF_WAIT_MS + 2 * REQUEST_DEADLINE_MS);
  }

  close(): Promise<void> {
    return this.fleet.close();
  }

  onAnswer(virtualClient: VirtualClient, kind: number): void {
    if (kind === CommandKind.Acquire && virtualClient.place !== 0) this.parked -= 1;
    if (virtualClient.isHolding) {
      virtualClient.lane.release(virtualClient, performance.now());
      return;
    }
    this.idle.push(virtualClient);
    this.fill();
  }

  onQueued(): void {
    this.parked += 1;
    if (this.parked > this.parkedMost) this.parkedMost = this.parked;
    this.fill();
  }

  /** Starts acquires until enough requests are being decided, or every virtual client is taken. */
  private fill(): void {
    while (!this.isStopping && this.fleet.waiting - this.parked < this.inflight) {
      const virtualClient = this.idle.take();
      if (virtualClient === null) return;
      const name = this.names[this.zipf.draw()] as Uint8Array;
      virtualClient.lane.acquire(virtualClient, name, performance.now(), DEFAULT_TTL, ZIPF_WAIT_MS);
    }
  }
}
