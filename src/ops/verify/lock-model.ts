/**
 * One lock as its events describe it: holders, delays and queue. It reports each event that the
 * rules of docs/reference/semantics.md forbid. A token or place below the stream's first revision
 * may belong to a lease, delay or wait that the stream has not shown.
 */
import { ValueCounts } from '../../collections/value-counts.js';
import { type LockEvent, report, type StreamFaults, StreamRule } from './stream-event.js';

/** A lock's live state, as read from a node. The optional members default to an ordinary lock's. */
export interface ShownLock {
  readonly name: string;
  /** Revision of its last grant or end. */
  readonly lastRevision: number;
  /** The oldest holder's token, or 0 if the lock has none. */
  readonly token: number;
  readonly waiters: number;
  readonly holders?: number;
  readonly mode?: string;
  readonly permitsTaken?: number;
  readonly isDelayed?: boolean;
}

type LeaseOptions = Pick<LockEvent, 'mode' | 'permits' | 'capacity' | 'setSize'>;

interface Lease extends LeaseOptions {
  /** The cluster time of its first grant; null if that was before the stream. */
  readonly sinceMs: number | null;
}

interface Delay extends LeaseOptions {
  readonly untilMs: number;
}

/** The ends after which a lock delay runs. */
const EXPIRIES: ReadonlySet<unknown> = new Set(['expired', 'session_expired', 'max_hold']);

function optionsOf({ mode, permits, capacity, setSize }: LeaseOptions): LeaseOptions {
  return { mode, permits, capacity, setSize };
}

function describe({ mode, permits, capacity, setSize }: LeaseOptions): string {
  const what = mode === 'semaphore' ? `${permits} of ${capacity} permits` : mode;
  return setSize > 1 ? `${what} in a set of ${setSize}` : what;
}

export class LockModel {
  private lastRevision = 0;
  /** By token, oldest first. */
  private readonly holders = new Map<number, Lease>();
  private readonly delays = new Map<number, Delay>();
  /** By place, in order. */
  private readonly waits = new Map<number, LeaseOptions>();
  /** The permits that holders and delays have together. */
  private permitsTaken = 0;
  private capacities: ValueCounts | undefined;
  /** Each is true once no holder, delay or wait from before the stream's start can remain. */
  private readonly knows: { holders: boolean; delays: boolean; waits: boolean };

  constructor(
    private readonly first: number,
    isKnownIdle: boolean,
    private readonly faults: StreamFaults,
  ) {
    this.knows = { holders: isKnownIdle, delays: isKnownIdle, waits: isKnownIdle };
  }

  /** The token of the oldest known holder, or 0. */
  get oldestToken(): number {
    return this.holders.keys().next().value ?? 0;
  }

  get isActive(): boolean {
    return this.holders.size + this.delays.size + this.waits.size > 0;
  }

  /**
   * True if the model may drop this lock: the stream shows no use of it now, and no holder or
   * waiter from before the stream can have outlasted its last change.
   */
  get isForgettable(): boolean {
    const { holders, waits } = this.knows;
    return !this.isActive && (this.lastRevision === 0 || (holders && waits));
  }

  take(event: LockEvent): void {
    const { type, place } = event;
    if (type === 'queued') this.waits.set(place, optionsOf(event));
    else if (type === 'left') this.onLeft(event);
    else if (type === 'yield_requested') this.demandWaiter(event, 'asks for a yield');
    else this.onChange(event);
  }

  /** Describes how the live lock differs from this one; null if they match. */
  compare(shown: ShownLock, movedAt = 0): string | null {
    const { token, waiters, lastRevision, isDelayed = false, permitsTaken = 0 } = shown;
    const { holders = token > 0 ? 1 : 0, mode = 'exclusive' } = shown;
    const { knows, oldestToken } = this;
    if (!this.isActive && token === 0 && waiters === 0 && !isDelayed) return null;
    if (token !== oldestToken && !(token > 0 && this.isOld(token, knows.holders))) {
      return `shown with token ${token}, by the stream it is ${oldestToken}`;
    }
    // A name that has been in another shard shows the epoch of its return.
    const isEpoch = token === 0 && lastRevision > this.lastRevision && lastRevision < movedAt;
    if (this.lastRevision > 0 && this.lastRevision !== lastRevision && !isEpoch) {
      return `shown with last revision ${lastRevision}, by the stream it is ${this.lastRevision}`;
    }
    const counts = [
      ['waiters', waiters, this.waits.size, knows.waits],
      ['holders', holders, this.holders.size, knows.holders],
      ['permits taken', permitsTaken, this.permitsTaken, knows.holders && knows.delays],
    ] as const;
    for (const [what, live, own, isKnown] of counts) {
      if (live < own || (isKnown && live > own)) {
        return `shown with ${live} ${what}, by the stream it has ${own}`;
      }
    }
    if (isDelayed ? knows.delays && this.delays.size === 0 : this.delays.size > 0) {
      return `shown ${isDelayed ? 'with' : 'without'} a delay, unlike in the stream`;
    }
    const own = this.occupant()?.[1].mode ?? mode;
    return own === mode ? null : `shown as ${mode}, by the stream it is ${own}`;
  }

  private isOld(tokenOrPlace: number, isKnown: boolean): boolean {
    return !isKnown && tokenOrPlace < this.first;
  }

  /** The oldest holder, or else the oldest delay. All of them have its mode. */
  private occupant(): readonly [number, LeaseOptions] | undefined {
    return this.holders.entries().next().value ?? this.delays.entries().next().value;
  }

  private fault(event: LockEvent, found: string, rule: StreamRule = StreamRule.Holders): void {
    report(this.faults, rule, event, found);
  }

  private onChange(event: LockEvent): void {
    const { type, revision } = event;
    if (type === 'granted') this.onGranted(event);
    else if (type === 'ended' || type === 'share_ended') this.onEnded(event);
    else if (type === 'downgraded') this.onDowngraded(event);
    else if (type === 'delay_ended') this.onDelayEnded(event);
    else {
      this.fault(event, `an event of a kind that is not known: ${type}`, StreamRule.Order);
      return;
    }
    this.lastRevision = revision;
  }

  private onGranted(event: LockEvent): void {
    const { token, mode, previousToken, timeMs } = event;
    let sinceMs: number | null = timeMs;
    if (previousToken > 0) {
      const before = this.takeHolder(event, previousToken, 'is replaced');
      const isUpgrade = before?.mode === 'shared' && mode === 'exclusive';
      if (before) this.demandOptions(event, isUpgrade ? { ...before, mode } : before);
      sinceMs = before?.sinceMs ?? null;
    } else {
      this.serve(event);
    }
    this.demandFit(event);
    if (mode === 'exclusive') this.clear();
    this.holders.set(token, { ...optionsOf(event), sinceMs });
    this.count(event, 1);
  }

  private count({ permits, capacity }: LeaseOptions, sign: number): void {
    if (permits === 0) return;
    this.permitsTaken += sign * permits;
    this.capacities ??= new ValueCounts();
    this.capacities.add(capacity, sign);
  }

  /** Forgets holders and delays, which an exclusive lease rules out, so no fault is repeated. */
  private clear(): void {
    this.holders.clear();
    this.delays.clear();
    this.permitsTaken = 0;
    this.capacities = undefined;
    this.knows.holders = true;
    this.knows.delays = true;
  }

  private demandFit(event: LockEvent): void {
    const { mode, capacity, permits } = event;
    const least = this.capacities?.least ?? capacity;
    const [token, other] = this.occupant() ?? [];
    const isBeside = mode !== 'exclusive' && other?.mode === mode;
    if (other !== undefined && !isBeside) {
      const held = this.holders.size > 0 ? `token ${token}` : `the delay of token ${token}`;
      const modes =
        mode === other.mode && mode === 'exclusive'
          ? ''
          : ` (${describe(event)} beside ${describe(other)})`;
      this.fault(event, `granted while ${held} has not ended${modes}`);
    } else if (mode === 'semaphore' && this.permitsTaken + permits > Math.min(capacity, least)) {
      const of = least < capacity ? ` of ${least}` : '';
      this.fault(event, `granted ${describe(event)} while ${this.permitsTaken}${of} are taken`);
    }
  }

  private demandOptions(event: LockEvent, known: LeaseOptions, rule?: StreamRule): void {
    const [is, was] = [describe(event), describe(known)];
    if (is !== was) this.fault(event, `${event.type} as ${is}, and it was ${was}`, rule);
  }

  /** A grant goes to the first waiter, or to a new request if there is no waiter. */
  private serve(event: LockEvent): void {
    const { place } = event;
    const [first] = this.waits.keys();
    const wait = this.waits.get(place);
    if (place > 0 && wait === undefined && this.isOld(place, this.knows.waits)) return;
    if (place === 0 && first !== undefined) {
      this.fault(event, 'granted ahead of its waiters', StreamRule.Queues);
    } else if (place > 0 && place !== first) {
      this.fault(
        event,
        `place ${place} is granted, first is ${first ?? 'nobody'}`,
        StreamRule.Queues,
      );
    }
    if (wait !== undefined) this.demandOptions(event, wait, StreamRule.Queues);
    this.waits.delete(place);
    this.knows.waits = true;
  }

  private demandWaiter(event: LockEvent, what: string): void {
    const { place } = event;
    const wait = this.waits.get(place);
    if (wait !== undefined) this.demandOptions(event, wait, StreamRule.Queues);
    else if (!this.isOld(place, this.knows.waits)) {
      this.fault(event, `place ${place} ${what}, and is not in the queue`, StreamRule.Queues);
    }
  }

  private onLeft(event: LockEvent): void {
    this.demandWaiter(event, 'leaves');
    this.waits.delete(event.place);
  }

  /** Removes and returns a holder; undefined if it is not known. */
  private takeHolder(event: LockEvent, token: number, what: string): Lease | undefined {
    const lease = this.holders.get(token);
    if (lease === undefined && !this.isOld(token, this.knows.holders)) {
      const holder = this.holders.size > 0 ? `token ${this.oldestToken}` : 'nobody';
      this.fault(event, `token ${token} ${what}, and ${holder} holds it`);
    }
    this.holders.delete(token);
    if (lease !== undefined) this.count(lease, -1);
    return lease;
  }

  private onEnded(event: LockEvent): void {
    const { type, token, mode, unavailableUntil: untilMs } = event;
    const isStranger = !this.holders.has(token) && !this.isOld(token, this.knows.holders);
    const lease = this.takeHolder(event, token, 'ended');
    if (lease !== undefined) this.demandOptions(event, lease);
    const hasOthers = this.holders.size > 0;
    if (type === 'ended' && hasOthers && !isStranger) {
      this.fault(event, `token ${token} ended as the last, and token ${this.oldestToken} holds it`);
    }
    if (type === 'share_ended' && !hasOthers && (this.knows.holders || mode === 'exclusive')) {
      this.fault(event, `token ${token} ended as one of several, and nobody else holds it`);
    }
    if (type === 'ended') this.knows.holders = true;
    this.demandDelay(event, lease?.sinceMs ?? null);
    if (untilMs === 0) return;
    this.delays.set(token, { ...optionsOf(event), untilMs });
    this.count(event, 1);
  }

  private demandDelay(event: LockEvent, sinceMs: number | null): void {
    const { cause, timeMs, lockDelayMs, holdMsMin, unavailableUntil } = event;
    const delayEnd = timeMs + (EXPIRIES.has(cause) ? lockDelayMs : 0);
    const minimumEnd = sinceMs === null || cause === 'forced' ? 0 : sinceMs + holdMsMin;
    const owedMs = Math.max(delayEnd, minimumEnd) - timeMs;
    const givenMs = Math.max(0, unavailableUntil - timeMs);
    if (givenMs < owedMs) {
      this.fault(event, `token ${event.token} leaves a delay of ${givenMs} ms, not ${owedMs} ms`);
    }
  }

  private onDowngraded(event: LockEvent): void {
    const { token } = event;
    const lease = this.takeHolder(event, token, 'is downgraded');
    if (lease !== undefined) this.demandOptions({ ...event, mode: 'exclusive' }, lease);
    this.clear();
    this.holders.set(token, {
      ...optionsOf(event),
      mode: 'shared',
      sinceMs: lease?.sinceMs ?? null,
    });
  }

  private onDelayEnded(event: LockEvent): void {
    const { token, cause, timeMs } = event;
    const delay = this.delays.get(token);
    if (delay === undefined) {
      if (!this.isOld(token, this.knows.delays)) this.fault(event, `token ${token} has no delay`);
      return;
    }
    if (cause !== 'forced' && timeMs < delay.untilMs) {
      this.fault(event, `the delay of token ${token} ends ${delay.untilMs - timeMs} ms early`);
    }
    this.delays.delete(token);
    this.count(delay, -1);
  }
}
