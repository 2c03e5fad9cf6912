/**
 * Acquires many leases that all expire within one second of cluster time, with waiters behind a
 * sample that includes the last deadline. Leases expire in deadline order, so all are free once the
 * last waiter is granted. Lateness is the cluster time of the freeing entry minus the deadline.
 */
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { Latency } from '../meters/latency.js';
import { Meter } from '../meters/meter.js';
import { Fleet, type FleetHandler, type Leader, type VirtualClient } from './fleet.js';
import { makeNames, REQUEST_DEADLINE_MS } from './load.js';

const WINDOW_MS = 1_000;
const WAIT_MS = 600_000;
const SETUP_INFLIGHT = 1_024;
/** Time from the first acquire to the window: a fixed part, and a part per lease and waiter. */
const LEAD_MS = 4_000;
const LEAD_MS_PER_LEASE = 0.1;
const TAKERS = 100;

export interface ExpiryOptions {
  readonly leader: Leader;
  readonly connections: number;
  readonly leases: number;
  /** One lease in this many has a waiter. */
  readonly sampleEvery: number;
  readonly sessionTtlMs: number;
}

export class Expiry implements FleetHandler {
  readonly meter = new Meter();
  readonly lateness = new Latency();
  /** First and last deadline of the window, cluster time. */
  firstDeadlineMs = Number.POSITIVE_INFINITY;
  lastDeadlineMs = 0;
  /** When the waiter behind the last deadline was granted, cluster time; 0 before. */
  freedMs = 0;
  private readonly takers: Fleet;
  private readonly waiters: Fleet;
  private readonly names: readonly Uint8Array[];
  private readonly deadlines: Float64Array;
  /** Which lease each waiter waits for. */
  private readonly waitsFor: number[] = [];
  private phase: 'taking' | 'queueing' | 'waiting' = 'taking';
  /** Acquires sent so far; in the second phase, waiters that are queued. */
  private sent = 0;
  /** Waiters whose acquire was sent. */
  private queued = 0;
  private windowMs = 0;
  /** Cluster time minus performance.now(), from the latest reply. */
  private aheadMs = 0;
  private onPhaseDone: (() => void) | null = null;

  constructor(private readonly options: ExpiryOptions) {
    const { leases, sampleEvery } = options;
    const waiters = Math.ceil(leases / sampleEvery) + 1;
    const shared = { ...options, deadlineMs: REQUEST_DEADLINE_MS };
    const taking = { ...shared, virtualClients: leases, sessions: TAKERS };
    this.takers = new Fleet(taking, this.meter, this);
    this.waiters = new Fleet(
      { ...shared, virtualClients: waiters, sessions: waiters },
      this.meter,
      this,
    );
    this.names = makeNames(leases, 'expiry');
    this.deadlines = new Float64Array(leases);
  }

  get bytes(): number {
    return this.takers.bytes + this.waiters.bytes;
  }

  /** Acquires the leases and queues the waiters. */
  async open(): Promise<void> {
    await this.takers.open();
    await this.waiters.open();
    await this.take();
    this.choose();
    await this.queue();
    if (this.meter.errors > 0) {
      throw new Error(`taking leases: ${JSON.stringify(this.meter.answersByCode())}`);
    }
  }

  /** Approximate ms until the window begins; negative once it has begun. */
  get untilWindowMs(): number {
    return this.firstDeadlineMs - (performance.now() + this.aheadMs);
  }

  /** Resolves when every waiter has been granted and has released. */
  freed(): Promise<void> {
    return this.waiters.drain(WAIT_MS);
  }

  async close(): Promise<void> {
    await this.waiters.close();
    await this.takers.close();
  }

  /** Leases whose deadline lies within one second of the first. */
  get inWindow(): number {
    let count = 0;
    for (const deadline of this.deadlines) {
      if (deadline <= this.firstDeadlineMs + WINDOW_MS) count += 1;
    }
    return count;
  }

  get waiterCount(): number {
    return this.waitsFor.length;
  }

  onAnswer(virtualClient: VirtualClient, kind: number, code: number): void {
    if (code !== OutcomeCode.Ok) return;
    if (kind === CommandKind.Release) return;
    this.aheadMs = virtualClient.entryMs - performance.now();
    if (this.phase === 'taking') {
      this.deadlines[virtualClient.index] = virtualClient.deadlineMs;
      this.takeNext();
      return;
    }
    // The lock was free, so the window began before every waiter was queued.
    if (virtualClient.place === 0) this.onQueued();
    const lease = this.waitsFor[virtualClient.index] as number;
    this.lateness.record(virtualClient.entryMs - (this.deadlines[lease] as number));
    if (this.deadlines[lease] === this.lastDeadlineMs) this.freedMs = virtualClient.entryMs;
    virtualClient.lane.release(virtualClient, performance.now());
  }

  onQueued(): void {
    this.sent += 1;
    if (this.sent < this.waitsFor.length) this.queueNext();
    if (this.sent === this.waitsFor.length) this.onPhaseDone?.();
  }

  private async take(): Promise<void> {
    const done = new Promise<void>((resolve) => {
      this.onPhaseDone = resolve;
    });
    // The first reply gives the cluster time, from which the other TTLs are computed.
    this.windowMs = LEAD_MS + this.options.leases * LEAD_MS_PER_LEASE;
    this.takeNext();
    await done;
  }

  private takeNext(): void {
    const { leases } = this.options;
    if (this.sent === 1) this.windowMs += performance.now() + this.aheadMs;
    const inflight = this.sent === 0 ? 1 : SETUP_INFLIGHT;
    while (this.sent < leases && this.takers.waiting < inflight) {
      const nowMs = performance.now();
      const target = this.windowMs + (this.sent / leases) * WINDOW_MS;
      const ttlMs = this.sent === 0 ? target : target - (nowMs + this.aheadMs);
      const virtualClient = this.takers.virtualClients[this.sent] as VirtualClient;
      const name = this.names[this.sent] as Uint8Array;
      this.sent += 1;
      virtualClient.lane.acquire(virtualClient, name, nowMs, Math.max(1_000, Math.round(ttlMs)), 0);
    }
    if (this.sent === leases && this.takers.waiting === 0) this.onPhaseDone?.();
  }

  /** Samples every `sampleEvery`-th lease, and the one that expires last. */
  private choose(): void {
    let last = 0;
    for (let i = 0; i < this.deadlines.length; i += 1) {
      const deadline = this.deadlines[i] as number;
      if (deadline < this.firstDeadlineMs) this.firstDeadlineMs = deadline;
      if (deadline >= this.lastDeadlineMs) {
        this.lastDeadlineMs = deadline;
        last = i;
      }
    }
    for (let i = 0; i < this.deadlines.length; i += this.options.sampleEvery) {
      if (i !== last) this.waitsFor.push(i);
    }
    this.waitsFor.push(last);
  }

  private async queue(): Promise<void> {
    this.phase = 'queueing';
    this.sent = 0;
    this.queued = 0;
    const done = new Promise<void>((resolve) => {
      this.onPhaseDone = resolve;
    });
    for (let i = 0; i < SETUP_INFLIGHT; i += 1) this.queueNext();
    await done;
    this.phase = 'waiting';
  }

  private queueNext(): void {
    const lease = this.waitsFor[this.queued];
    if (lease === undefined) return;
    const virtualClient = this.waiters.virtualClients[this.queued] as VirtualClient;
    this.queued += 1;
    const name = this.names[lease] as Uint8Array;
    virtualClient.lane.acquire(virtualClient, name, performance.now(), 30_000, WAIT_MS);
  }
}
