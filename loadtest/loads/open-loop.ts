/**
 * The open loop: sends acquires, releases and renewals on a fixed schedule, and measures latency
 * from when each was due. If no virtual client is free, the operation stays due and the delay
 * counts as latency. Refusals are not retried.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { Meter, OVERLOAD_CODES } from '../meters/meter.js';
import { ClientRing } from './client-ring.js';
import { Fleet, type FleetHandler, type Leader, type VirtualClient } from './fleet.js';
import { type Load, makeNames, REQUEST_DEADLINE_MS, RoundRobin } from './load.js';
import { Schedule } from './schedule.js';

/** Polling interval of the schedule; the generator adds at most this much to a latency. */
const PUMP_MS = 1;
/** Node rounds timers to whole ms, so an undisturbed poll comes within this time of the last. */
const TIMER_WAIT_MS_MAX = 2;
/** Requests in flight while the initial leases are acquired. */
const SETUP_INFLIGHT = 512;
/** Share of the churning virtual clients that hold a lease when the load begins. */
const CHURN_HELD_SHARE = 0.5;
/** How many held leases to try when looking for one with no renewal in flight. */
const RENEW_LOOKS_MAX = 64;
const RAMP_STEPS = 10;

export interface OpenLoopOptions {
  readonly leader: Leader;
  readonly connections: number;
  readonly sessions: number;
  readonly names: number;
  readonly sessionTtlMs: number;
  readonly acquiresPerSecond: number;
  readonly renewalsPerSecond: number;
  /** Leases held all the time. */
  readonly held: number;
  /** Virtual clients that acquire and release in turn. */
  readonly churning: number;
  /** Latency leaves out the wait for the next poll. A longer delay in sending still counts. */
  readonly omitsTimerWait?: boolean;
}

export class OpenLoop implements Load, FleetHandler {
  readonly meter = new Meter(OVERLOAD_CODES);
  /** Held leases that were lost; known after stop(). */
  lost = 0;
  private readonly fleet: Fleet;
  private readonly heldNames: readonly Uint8Array[];
  private readonly churnNames: RoundRobin;
  private readonly idle: ClientRing;
  private readonly holding: ClientRing;
  private readonly acquires: Schedule;
  private readonly releases: Schedule;
  private readonly renewals: Schedule;
  private nextRenewed = 0;
  private timer: NodeJS.Timeout | null = null;
  /** Virtual clients that still have to send during setup or the final check. */
  private readonly queue: VirtualClient[] = [];
  private onPhaseDone: (() => void) | null = null;
  private isRunning = false;
  private dropped = 0;
  private omittedMs = 0;
  private omissions = 0;

  constructor(private readonly options: OpenLoopOptions) {
    const { held, churning, acquiresPerSecond, renewalsPerSecond } = options;
    const virtualClients = held + churning;
    this.fleet = new Fleet(
      { ...options, virtualClients, deadlineMs: REQUEST_DEADLINE_MS },
      this.meter,
      this,
    );
    const names = makeNames(options.names);
    this.heldNames = names.slice(0, held);
    this.churnNames = new RoundRobin(names.slice(held));
    this.idle = new ClientRing(churning);
    this.holding = new ClientRing(churning);
    this.acquires = new Schedule(acquiresPerSecond);
    this.releases = new Schedule(acquiresPerSecond);
    this.renewals = new Schedule(renewalsPerSecond);
  }

  get bytes(): number {
    return this.fleet.bytes;
  }

  /** The mean time that `omitsTimerWait` took off a latency. */
  get timerWaitMs(): number {
    return this.omittedMs / Math.max(1, this.omissions);
  }

  /** Opens the sessions and takes the leases that are held from the beginning. */
  async open(): Promise<void> {
    await this.fleet.open();
    const { held, churning } = this.options;
    const first = held + Math.floor(churning * CHURN_HELD_SHARE);
    await this.phase(this.fleet.virtualClients.slice(0, first));
    for (let i = first; i < held + churning; i += 1)
      this.idle.push(this.fleet.virtualClients[i] as VirtualClient);
    if (this.meter.errors > 0) throw new Error(`setting up: ${this.meter.errors} errors`);
  }

  start(): void {
    const nowMs = performance.now();
    this.acquires.start(nowMs);
    this.releases.start(nowMs);
    this.renewals.start(nowMs);
    this.isRunning = true;
    this.pump();
  }

  /** Multiplies every rate by `factor` of what the options say, from now on. */
  private setLoad(factor: number): void {
    const nowMs = performance.now();
    const { acquiresPerSecond, renewalsPerSecond } = this.options;
    this.acquires.setRate(nowMs, acquiresPerSecond * factor);
    this.releases.setRate(nowMs, acquiresPerSecond * factor);
    this.renewals.setRate(nowMs, renewalsPerSecond * factor);
  }

  /**
   * Raises the rate of a running load from a tenth to all of it. No step inherits a backlog.
   *
   * It ends with the pause that will also precede the recording. After the first such pause, a
   * slow machine lags for seconds, and that must not fall into the recorded time.
   */
  async ramp(ms: number): Promise<void> {
    for (let step = 1; step <= RAMP_STEPS; step += 1) {
      this.dropUnsendable();
      this.setLoad(step / RAMP_STEPS);
      await sleep(ms / RAMP_STEPS);
    }
    await this.dropBacklog();
  }

  /** Drops what is overdue, waits for what is in flight, and starts the schedule anew. */
  async dropBacklog(): Promise<number> {
    if (!this.isRunning) return this.dropped;
    if (this.timer !== null) clearTimeout(this.timer);
    this.dropUnsendable();
    await this.fleet.drain(2 * REQUEST_DEADLINE_MS);
    await this.restoreHolders();
    this.start();
    return this.dropped;
  }

  /** Waits for requests in flight, then renews every held lease to check that it still exists. */
  async stop(): Promise<void> {
    this.isRunning = false;
    if (this.timer !== null) clearTimeout(this.timer);
    await this.fleet.drain(2 * REQUEST_DEADLINE_MS);
    if (this.meter.missing > 0) return;
    const held = this.fleet.virtualClients.slice(0, this.options.held);
    this.lost = held.length;
    await this.phase(held);
  }

  close(): Promise<void> {
    return this.fleet.close();
  }

  onAnswer(virtualClient: VirtualClient, kind: number, code: number): void {
    if (!this.isRunning) {
      this.onPhaseAnswer(virtualClient, kind, code);
      return;
    }
    if (virtualClient.index < this.options.held) return;
    if (virtualClient.isHolding) this.holding.push(virtualClient);
    else this.idle.push(virtualClient);
  }

  onQueued(): void {
    this.meter.onWrong('an uncontended acquire was queued');
  }

  private readonly pump = (): void => {
    if (!this.isRunning) return;
    this.sendDue(performance.now());
    this.timer = setTimeout(this.pump, PUMP_MS);
  };

  private sendDue(nowMs: number): void {
    this.pumpAcquires(nowMs);
    this.pumpReleases(nowMs);
    this.pumpRenewals(nowMs);
  }

  private dropUnsendable(): void {
    const nowMs = performance.now();
    this.sendDue(nowMs);
    for (const schedule of [this.acquires, this.releases, this.renewals]) {
      this.dropped += schedule.dropDue(nowMs);
    }
  }

  /**
   * Returns to the initial number of holders. After more acquires than releases were dropped, every
   * later release would otherwise have to wait for a grant.
   */
  private async restoreHolders(): Promise<void> {
    const lacking = Math.floor(this.options.churning * CHURN_HELD_SHARE) - this.holding.count;
    for (let left = Math.abs(lacking) - 1; left >= 0 && this.meter.missing === 0; left -= 1) {
      const virtualClient = (lacking > 0 ? this.idle : this.holding).take() as VirtualClient;
      const { lane } = virtualClient;
      if (lacking > 0) lane.acquire(virtualClient, this.churnNames.take(), performance.now());
      else lane.release(virtualClient, performance.now());
      if (left % SETUP_INFLIGHT === 0) await this.fleet.drain(2 * REQUEST_DEADLINE_MS);
    }
  }

  private beganMs(dueMs: number, nowMs: number): number {
    if (this.options.omitsTimerWait !== true) return dueMs;
    const waitMs = Math.min(nowMs - dueMs, TIMER_WAIT_MS_MAX);
    this.omittedMs += waitMs;
    this.omissions += 1;
    return dueMs + waitMs;
  }

  private pumpAcquires(nowMs: number): void {
    for (;;) {
      const dueMs = this.acquires.next(nowMs);
      if (dueMs < 0) return;
      // As in the client, an acquire waits while its session's window is full.
      const virtualClient = this.idle.peek()?.session.hasCapacity ? this.idle.take() : null;
      if (virtualClient === null) {
        this.acquires.putBack();
        return;
      }
      virtualClient.lane.acquire(virtualClient, this.churnNames.take(), this.beganMs(dueMs, nowMs));
    }
  }

  private pumpReleases(nowMs: number): void {
    for (;;) {
      const dueMs = this.releases.next(nowMs);
      if (dueMs < 0) return;
      const virtualClient = this.holding.take();
      if (virtualClient === null) {
        this.releases.putBack();
        return;
      }
      virtualClient.lane.release(virtualClient, this.beganMs(dueMs, nowMs));
    }
  }

  private pumpRenewals(nowMs: number): void {
    for (;;) {
      const dueMs = this.renewals.next(nowMs);
      if (dueMs < 0) return;
      const virtualClient = this.takeRenewed();
      if (virtualClient === null) {
        this.renewals.putBack();
        return;
      }
      virtualClient.lane.renew(virtualClient, this.beganMs(dueMs, nowMs));
    }
  }

  /** The next held lease with no renewal in flight, or null if none was found. */
  private takeRenewed(): VirtualClient | null {
    for (let looks = 0; looks < RENEW_LOOKS_MAX; looks += 1) {
      const virtualClient = this.fleet.virtualClients[this.nextRenewed] as VirtualClient;
      this.nextRenewed = this.nextRenewed + 1 === this.options.held ? 0 : this.nextRenewed + 1;
      if (virtualClient.kind === 0) return virtualClient;
    }
    return null;
  }

  /** Each virtual client acquires its lease, or renews it if held, with bounded concurrency. */
  private phase(virtualClients: readonly VirtualClient[]): Promise<void> {
    if (virtualClients.length === 0) return Promise.resolve();
    this.queue.push(...virtualClients);
    return new Promise((resolve) => {
      this.onPhaseDone = resolve;
      for (let i = 0; i < SETUP_INFLIGHT; i += 1) this.sendPhase();
    });
  }

  private sendPhase(): void {
    const virtualClient = this.queue.pop();
    if (virtualClient === undefined) {
      if (this.fleet.waiting === 0) this.onPhaseDone?.();
      return;
    }
    const nowMs = performance.now();
    if (virtualClient.isHolding) {
      virtualClient.lane.renew(virtualClient, nowMs);
      return;
    }
    const isHeld = virtualClient.index < this.options.held;
    const name = isHeld
      ? (this.heldNames[virtualClient.index] as Uint8Array)
      : this.churnNames.take();
    virtualClient.lane.acquire(virtualClient, name, nowMs);
  }

  private onPhaseAnswer(virtualClient: VirtualClient, kind: number, code: number): void {
    if (this.onPhaseDone === null) return; // draining
    if (kind === CommandKind.Renew && code === OutcomeCode.Ok) this.lost -= 1;
    const isChurning = virtualClient.index >= this.options.held;
    if (kind === CommandKind.Acquire && isChurning && virtualClient.isHolding)
      this.holding.push(virtualClient);
    this.sendPhase();
  }
}
