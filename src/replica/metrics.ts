/**
 * The replica's outcome counts and latency histograms. An operation costs two additions and no
 * allocation; all other work is per entry, append request or turn.
 */

import { Buckets, HOLD_BOUNDS_MS, LATENCY_BOUNDS_MS } from '../collections/buckets.js';
import { US_PER_MS } from '../collections/units.js';
import type { LockMachine } from '../core/locks/lock-machine.js';
import type { Run } from '../core/locks/runs/run.js';
import { LOG_APPENDS_MAX } from '../limits.js';
import { CommandKind } from '../schema/commands.js';
import { isLoggedCommand } from '../schema/define.js';
import { ErrorCode } from '../schema/errors.js';
import { EventKind, LeaseEnd } from '../schema/events.js';
import type { EventRing } from './events/event-ring.js';

/** The numbers of logged commands and of outcomes are below this. */
const NUMBERS_MAX =
  1 + Math.max(...Object.values(CommandKind).filter(isLoggedCommand), ...Object.values(ErrorCode));
const CAUSES_MAX = 1 + Math.max(...Object.values(LeaseEnd));

export class ReplicaMetrics {
  /** Operations applied, at command × NUMBERS_MAX + code. */
  private readonly outcomes = new Float64Array(NUMBERS_MAX * NUMBERS_MAX);
  /** Operations of the entry that is being applied, by command. */
  private readonly inEntry = new Float64Array(NUMBERS_MAX);
  /** Refusals before the log, by code. */
  readonly refused = new Float64Array(NUMBERS_MAX);
  /** Leases ended, by cause (LeaseEnd). A set counts once for each name. */
  readonly ended = new Float64Array(CAUSES_MAX);
  /** From the turn that saw the first operation of a batch to its outcomes, by command. */
  readonly decisions: (Buckets | null)[] = new Array<Buckets | null>(NUMBERS_MAX).fill(null);
  /** From an append request until it is reported durable. */
  readonly appends = new Buckets(LATENCY_BOUNDS_MS);
  /** From grant to end, and from queueing to grant, in cluster time; for events in the ring. */
  readonly holds = new Buckets(HOLD_BOUNDS_MS);
  readonly waits = new Buckets(HOLD_BOUNDS_MS);
  /** From the deadline of a lease that ran out to the entry that ended it, in cluster time. */
  readonly lateness = new Buckets(LATENCY_BOUNDS_MS);
  /** Stale tokens that guards refused, as they reported it. */
  fencingRefusals = 0;
  /** µs without a known leader. */
  leaderlessUs = 0;
  private readonly requestedUs = new Float64Array(LOG_APPENDS_MAX);
  private countedAppendId = 0;

  /** Counts operations of one command that had the same outcome code. */
  onApplied(kind: number, code: number, count = 1): void {
    const at = kind * NUMBERS_MAX + code;
    this.outcomes[at] = (this.outcomes[at] as number) + count;
    this.inEntry[kind] = (this.inEntry[kind] as number) + count;
  }

  /** Counts the operations and the events of a run; `events` has recorded them. */
  onRun(run: Run, now: number, events: EventRing): void {
    let releases = 0;
    for (let row = 0; row < run.count; row += 1) {
      if (run.isGrant(row)) continue;
      releases += 1;
      const token = run.tokens[row] as number;
      if (token >= events.oldest) this.holds.observe(now - events.stampOf(token));
    }
    this.onApplied(CommandKind.Acquire, ErrorCode.Ok, run.count - releases);
    this.onApplied(CommandKind.Release, ErrorCode.Ok, releases);
    this.ended[LeaseEnd.Released] = (this.ended[LeaseEnd.Released] as number) + releases;
  }

  /** Ends an entry. `tookMs`: time since its batch was opened, -1 if another node proposed it. */
  onEntry(tookMs: number): void {
    const { inEntry } = this;
    for (let kind = 0; kind < NUMBERS_MAX; kind += 1) {
      const count = inEntry[kind] as number;
      if (count === 0) continue;
      inEntry[kind] = 0;
      if (tookMs >= 0) this.decisionsOf(kind).observe(tookMs, count);
    }
  }

  /** The events that `machine` holds; `events` has recorded them. */
  onEvents(machine: LockMachine, events: EventRing): void {
    const { events: batch, now } = machine;
    for (let at = 0; at < batch.count; at += 1) {
      const { kind, cause, token, place, deadline } = batch.at(at);
      if (kind === EventKind.Ended || kind === EventKind.ShareEnded) {
        this.ended[cause] = (this.ended[cause] as number) + 1;
        if (cause !== LeaseEnd.Released && now >= deadline) this.lateness.observe(now - deadline);
        if (token >= events.oldest) this.holds.observe(now - events.stampOf(token));
      } else if (kind === EventKind.Granted && place >= events.oldest && place > 0) {
        this.waits.observe(now - events.stampOf(place));
      }
    }
  }

  onAppendRequest(appendId: number, nowUs: number): void {
    if (this.countedAppendId === 0) this.countedAppendId = appendId - 1;
    this.requestedUs[appendId % LOG_APPENDS_MAX] = nowUs;
  }

  /** All append requests up to this one are durable. */
  onDurable(appendId: number, nowUs: number): void {
    while (this.countedAppendId < appendId) {
      this.countedAppendId += 1;
      const us = nowUs - (this.requestedUs[this.countedAppendId % LOG_APPENDS_MAX] as number);
      this.appends.observe(us / US_PER_MS);
    }
  }

  onRefused(code: number): void {
    if (code < NUMBERS_MAX) this.refused[code] = (this.refused[code] as number) + 1;
  }

  /** Calls `visit` with each command and code that was ever decided, and how often. */
  forEachOutcome(visit: (kind: number, code: number, count: number) => void): void {
    for (let at = 0; at < this.outcomes.length; at += 1) {
      const count = this.outcomes[at] as number;
      if (count > 0) visit(Math.floor(at / NUMBERS_MAX), at % NUMBERS_MAX, count);
    }
  }

  private decisionsOf(kind: number): Buckets {
    const known = this.decisions[kind] ?? null;
    if (known !== null) return known;
    const made = new Buckets(LATENCY_BOUNDS_MS);
    this.decisions[kind] = made;
    return made;
  }
}
