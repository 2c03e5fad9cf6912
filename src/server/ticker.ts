/**
 * The node's tick timer. It fires every TICK_MS while the replica has work, and sleeps until the
 * next heartbeat while it is idle. Ticks that were slept through are made up before the next input.
 */
import { performance } from 'node:perf_hooks';
import { TICK_MS } from '../limits.js';

export interface TickerOwner {
  /** Runs the timers that are due. `ticks` were planned to pass, and the loop was `lateMs` late. */
  onTicks(ticks: number, lateMs: number): void;
  /** Runs a turn. */
  turn(): void;
  /** How long the replica needs no tick, in ms; 0 unless it is idle. */
  idleMs(): number;
}

export class Ticker {
  private timer: NodeJS.Timeout | null = null;
  private isAsleep = false;
  /** Up to here, ticks have been reported. */
  private reportedMs = 0;
  private dueAtMs = 0;

  constructor(
    private readonly owner: TickerOwner,
    private readonly nowMs: () => number = () => performance.now(),
    private readonly startTimer: (onTime: () => void, ms: number) => NodeJS.Timeout = setTimeout,
  ) {}

  get isRunning(): boolean {
    return this.timer !== null;
  }

  start(): void {
    this.reportedMs = this.nowMs();
    this.arm(0);
  }

  stop(): void {
    if (this.timer !== null) clearTimeout(this.timer);
    this.timer = null;
    this.isAsleep = false;
  }

  /** Call before a peer message or a turn. */
  catchUp(): void {
    if (this.isAsleep && this.nowMs() - this.reportedMs >= TICK_MS) this.report();
  }

  /** Call after a turn, which may have ended the idle time or extended it. */
  review(): void {
    if (!this.isAsleep) return;
    const idleMs = this.owner.idleMs();
    if (idleMs === 0 || Math.abs(this.nowMs() + idleMs - this.dueAtMs) > 2) this.arm(idleMs);
  }

  private report(): void {
    const nowMs = this.nowMs();
    const ticks = Math.round((Math.min(nowMs, this.dueAtMs) - this.reportedMs) / TICK_MS);
    const lateMs = Math.max(0, nowMs - this.dueAtMs);
    this.reportedMs = nowMs;
    this.dueAtMs = Math.max(this.dueAtMs, nowMs);
    this.owner.onTicks(Math.max(1, ticks), lateMs);
  }

  private fire(): void {
    this.report();
    // The next tick counts from this one, however long the turn takes.
    this.arm(0);
    this.owner.turn();
    const idleMs = this.isRunning ? this.owner.idleMs() : 0;
    if (idleMs > TICK_MS) this.arm(idleMs);
  }

  private arm(idleMs: number): void {
    if (this.timer !== null) clearTimeout(this.timer);
    const delayMs = Math.max(TICK_MS, Math.ceil(idleMs));
    this.isAsleep = delayMs > TICK_MS;
    this.dueAtMs = this.nowMs() + delayMs;
    this.timer = this.startTimer(() => this.fire(), delayMs);
  }
}
