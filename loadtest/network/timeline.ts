/**
 * What one worker reported, and the figures that follow from it. A worker takes the arguments
 * `ENDPOINTS PREFIX TTLS_S`, ends with its input, and prints these lines:
 *
 *     ready              all its clients are connected
 *     ok MS, error TEXT  the busy client took and released a lock, or failed to
 *     burst              only Go: another client has ended all of its overlapping calls
 *     held TTL_S MS      ten times a second: how long that lease is still safe
 *     lost TTL_S         that lease is lost
 *     wait, watch, call  that idle client got its answer
 *
 * At a line of input, the busy client releases the locks that the wait and the watch are for, and
 * the third idle client makes its call.
 */
import { LEASE_TTLS_S } from './plan.js';

export const IDLE_KINDS = ['wait', 'watch', 'call'] as const;
/** A renewal that is reported this soon after a fault may have been answered before it. */
const REPORT_LAG_MS = 300;
/** A client has recovered when it has had no longer gap than this for STEADY_MS. */
const STEADY_GAP_MS = 300;
const STEADY_MS = 1_000;

/** By the names of the report. A time is Infinity if the scene ended first. */
export type Figures = Readonly<Record<string, number>>;

function longestGap(all: readonly number[], fromMs: number, toMs: number): number {
  const times = [...all.filter((atMs) => atMs > fromMs && atMs <= toMs), toMs];
  return times.reduce((most, atMs, at) => Math.max(most, atMs - (times[at - 1] ?? fromMs)), 0);
}

export class Timeline {
  isReady = false;
  readonly errors: string[] = [];
  private readonly locks: { readonly atMs: number; readonly tookMs: number }[] = [];
  private readonly bursts: number[] = [];
  private readonly remainingMs = new Map<number, number>();
  private readonly renewedAtMs = new Map<number, number>();
  private readonly lost = new Set<number>();
  private readonly answeredAtMs = new Map<string, number>();

  /** True while nothing has failed, and the idle clients still wait. */
  get isUndisturbed(): boolean {
    return this.errors.length + this.lost.size + this.answeredAtMs.size === 0;
  }

  add(line: string, atMs: number): void {
    const [word = '', ...rest] = line.split(' ');
    const [first = 0, second = 0] = rest.map(Number);
    if (word === 'ready') this.isReady = true;
    else if (word === 'ok') this.locks.push({ atMs, tookMs: first });
    else if (word === 'burst') this.bursts.push(atMs);
    else if (word === 'lost') this.lost.add(first);
    else if (word === 'held') {
      if (second > (this.remainingMs.get(first) ?? Infinity)) this.renewedAtMs.set(first, atMs);
      this.remainingMs.set(first, second);
    } else if (IDLE_KINDS.some((kind) => kind === word)) this.answeredAtMs.set(word, atMs);
    else this.errors.push(line);
  }

  /** The longest time without a finished lock, counting the times before the first and last. */
  gapMs(fromMs: number, toMs: number): number {
    return longestGap(
      this.locks.map(({ atMs }) => atMs),
      fromMs,
      toMs,
    );
  }

  /** True if locks go on, the idle clients are answered, and each lease is renewed or lost. */
  hasRecovered(faultAtMs: number, nowMs: number): boolean {
    const isDecided = (ttlS: number): boolean =>
      this.lost.has(ttlS) || (this.renewedAtMs.get(ttlS) ?? 0) > faultAtMs + REPORT_LAG_MS;
    return (
      this.gapMs(nowMs - STEADY_MS, nowMs) <= STEADY_GAP_MS &&
      this.answeredAtMs.size === IDLE_KINDS.length &&
      LEASE_TTLS_S.every(isDecided)
    );
  }

  busyFigures(fromMs: number, toMs: number): Figures {
    const sorted = this.locksIn(fromMs, toMs)
      .map(({ tookMs }) => tookMs)
      .sort((a, b) => a - b);
    const at = (share: number): number => sorted[Math.floor(sorted.length * share)] ?? Infinity;
    const gapMs = this.gapMs(fromMs, toMs);
    const bursts = this.bursts.length > 0 && {
      burst_gap_ms: longestGap(this.bursts, fromMs, toMs),
    };
    return { locks: sorted.length, gap_ms: gapMs, p50_ms: at(0.5), p99_ms: at(0.99), ...bursts };
  }

  idleFigures(fromMs: number, toMs: number): Figures {
    const entries = IDLE_KINDS.map((kind) => {
      const atMs = this.answeredAtMs.get(kind) ?? Infinity;
      return [`${kind}_ms`, atMs <= toMs ? atMs - fromMs : Infinity];
    });
    return Object.fromEntries(entries);
  }

  /** Over the worker's whole life, because the end of a fault must do no harm either. */
  failures(): Figures {
    const lost = LEASE_TTLS_S.map((ttlS) => [`lost_${ttlS}s`, Number(this.lost.has(ttlS))]);
    return { ...Object.fromEntries(lost), errors: this.errors.length };
  }

  private locksIn(fromMs: number, toMs: number): Timeline['locks'] {
    return this.locks.filter(({ atMs }) => atMs > fromMs && atMs <= toMs);
  }
}
