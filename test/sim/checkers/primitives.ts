/**
 * I1, I2 and I7 with all primitives, judged by the committed log alone: who may hold a lock
 * together, that nobody overtakes or is left waiting, that a set is whole, and the limits on holds.
 */
import { CommandKind } from '../../../src/schema/commands.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../../src/schema/events.js';
import { Mode } from '../../../src/schema/primitives.js';
import type { EventOptions } from '../../../src/schema/rows/lease-options.js';
import { DEFAULT_OPTIONS } from '../../../src/schema/rows/lease-options.js';
import type { LedgerEntry, SeenEvent } from '../ledger.js';
import { operationsOf } from './logged-operation.js';
import { Verdict } from './verdict.js';

interface Claim {
  options: EventOptions;
  readonly sinceMs: number;
  /** For a delay, its end; 0 for a holder. */
  untilMs: number;
}

class Lock {
  /** Holders and delays by token. */
  readonly claims = new Map<number, Claim>();
  /** Options by place, in the order of the queue. */
  readonly queue = new Map<number, EventOptions>();

  get firstPlace(): number | undefined {
    return this.queue.keys().next().value;
  }

  fits({ mode, permits, capacity }: EventOptions): boolean {
    const others = [...this.claims.values()].map(({ options }) => options);
    if (others.some((other) => other.mode !== mode)) return false;
    if (mode === Mode.Exclusive) return others.length === 0;
    const taken = others.reduce((sum, other) => sum + other.permits, permits);
    return taken <= capacity && others.every((other) => taken <= other.capacity);
  }
}

/** By the cause of an end: its command, and the position of `unfinished` among the elements. */
const GIVING_UP = new Map<number, readonly [command: number, element: number]>([
  [LeaseEnd.Released, [CommandKind.Release, 6]],
  [LeaseEnd.SessionClosed, [CommandKind.SessionClose, 5]],
]);

/**
 * Whether the lock delay follows an end in the entry `data`. Events do not name their command, so
 * if the entry has both finished and unfinished ones, the event is believed; the model judges it.
 */
function hasLockDelay({ cause, stampMs, options }: SeenEvent, data: Uint8Array): boolean {
  const [command, element = 0] = GIVING_UP.get(cause) ?? [];
  if (command === undefined) return true;
  const flags = operationsOf(data)
    .filter(({ fields }) => fields[0] === command)
    .map(({ fields }) => fields[element] === true);
  if (!flags.includes(true) || !flags.includes(false)) return flags.includes(true);
  return options?.unavailableUntil === stampMs + (options?.lockDelayMs ?? 0);
}

/** Whether the end is a release that waives the minimum hold, as one in the entry `data` does. */
function isUnused({ cause, options }: SeenEvent, data: Uint8Array): boolean {
  if (cause !== LeaseEnd.Released || options?.holdMsMin) return false;
  return operationsOf(data).some(
    ({ fields }) => fields[0] === CommandKind.Release && fields[7] === true,
  );
}

class Follower {
  readonly verdict = new Verdict('primitives');
  /** How often each primitive occurred. */
  readonly counts = new Map<string, number>();
  private readonly locks = new Map<string, Lock>();
  private lastToken = 0;
  private data: Uint8Array = new Uint8Array();

  follow({ events, data }: LedgerEntry, isInGrace: boolean): void {
    this.data = data;
    for (let at = 0; at < events.length; ) {
      const first = events[at] as SeenEvent;
      const group = events.slice(at, at + (first.options?.setSize ?? 1));
      const isWhole =
        new Set(group.map(({ lock }) => lock)).size === (first.options?.setSize ?? 1) &&
        group.every(({ token, place }) => token === first.token && place === first.place);
      this.verdict.demand(isWhole, () => `the set at revision ${first.revision} is not whole`);
      if (first.kind === EventKind.Granted) this.onToken(first);
      for (const event of group) this.onEvent(event);
      at += group.length;
    }
    if (events.length > 0 && !isInGrace) this.demandServed();
  }

  private count(name: string, isSeen = true): void {
    if (isSeen) this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  private onToken({ token, revision, options }: SeenEvent): void {
    const isNew = token === revision && token > this.lastToken;
    this.verdict.demand(isNew, () => `I2: token ${token} at ${revision}, after ${this.lastToken}`);
    this.lastToken = token;
    this.count('sets', (options?.setSize ?? 1) > 1);
  }

  private onEvent(event: SeenEvent): void {
    const { kind, place, token, options = DEFAULT_OPTIONS } = event;
    const lock = this.locks.get(event.lock) ?? new Lock();
    this.locks.set(event.lock, lock);
    const claim = lock.claims.get(token);
    const demand = (holds: boolean, what: string): void =>
      this.verdict.demand(holds, () => `revision ${event.revision} of ${event.lock}: ${what}`);
    if (kind === EventKind.Granted) this.onGranted(event, lock, demand);
    else if (kind === EventKind.Queued) lock.queue.set(place, options);
    else if (kind === EventKind.Left) demand(lock.queue.delete(place), 'no such waiter');
    else if (kind === EventKind.YieldRequested) {
      this.count('yield requests');
      demand(lock.queue.get(place)?.asksYield === true, 'nobody asked');
    } else if (kind === EventKind.Downgraded) {
      this.count('downgrades');
      demand(claim?.options.mode === Mode.Exclusive, 'not held exclusively');
      if (claim !== undefined) claim.options = options;
    } else if (kind === EventKind.DelayEnded) {
      this.count('delays');
      const isDue = event.cause === LeaseEnd.Forced || event.stampMs >= (claim?.untilMs ?? 0);
      demand(lock.claims.delete(token) && isDue, 'the delay is not over');
    } else if (kind === EventKind.Ended || kind === EventKind.ShareEnded) {
      demand(claim?.untilMs === 0, 'I4: no such holder');
      if (claim !== undefined) this.onEnded(event, lock, claim, demand);
    }
  }

  private onGranted(event: SeenEvent, lock: Lock, demand: Demand): void {
    const { token, place, stampMs } = event;
    const options: EventOptions = event.options ?? DEFAULT_OPTIONS;
    const previous = lock.claims.get(options.previousToken ?? 0);
    lock.claims.delete(options.previousToken ?? 0);
    if (options.previousToken !== undefined) {
      demand(previous?.untilMs === 0, 'it replaces no holder');
      this.count(previous?.options.mode === options.mode ? 'take-overs' : 'upgrades');
    } else demand((lock.firstPlace ?? 0) === place, `I7: ${lock.firstPlace} is overtaken`);
    demand(lock.fits(options), 'I1: it does not fit the holders and delays');
    this.count(options.mode === Mode.Shared ? 'co-readers' : 'co-permits', lock.claims.size > 0);
    lock.queue.delete(place);
    lock.claims.set(token, { options, sinceMs: previous?.sinceMs ?? stampMs, untilMs: 0 });
  }

  private onEnded(event: SeenEvent, lock: Lock, claim: Claim, demand: Demand): void {
    const { kind, cause, stampMs, token } = event;
    const { holdMsMax, lockDelayMs } = claim.options;
    const holdMsMin =
      claim.options.holdMsMin > 0 && isUnused(event, this.data) ? 0 : claim.options.holdMsMin;
    const isGivenUp = GIVING_UP.has(cause);
    const isDelayed = lockDelayMs > 0 && hasLockDelay(event, this.data);
    this.count('unfinished ends', isGivenUp && isDelayed);
    const isHeldOut = holdMsMax > 0 && stampMs >= claim.sinceMs + holdMsMax;
    this.count('maximum holds', cause === LeaseEnd.MaxHold);
    demand(!isHeldOut || !isGivenUp, 'it outlasted its maximum hold');
    demand(isHeldOut || cause !== LeaseEnd.MaxHold, 'its maximum hold is not over');
    const untilMs = Math.max(claim.sinceMs + holdMsMin, stampMs + (isDelayed ? lockDelayMs : 0));
    if (cause !== LeaseEnd.Forced && untilMs > stampMs) claim.untilMs = untilMs;
    else lock.claims.delete(token);
    demand((event.options?.unavailableUntil ?? 0) === claim.untilMs, 'another delay is announced');
    const hasHolder = [...lock.claims.values()].some((other) => other.untilMs === 0);
    demand(hasHolder === (kind === EventKind.ShareEnded), 'an older watcher is misled');
  }

  /** No entry ends with a waiter that is first in all its queues and fits. */
  private demandServed(): void {
    const ready = new Map<number, number>();
    for (const lock of this.locks.values()) {
      const [place, options] = lock.queue.entries().next().value ?? [];
      if (place === undefined || options === undefined || !lock.fits(options)) continue;
      ready.set(place, (ready.get(place) ?? 0) + 1);
      this.verdict.demand(
        ready.get(place) !== options.setSize,
        () => `I7: ${place} is not granted`,
      );
    }
  }
}

type Demand = (holds: boolean, what: string) => void;

/** Also returns how often each primitive occurred. Nobody is served before `grantsFromMs`. */
export function checkPrimitives(
  entries: readonly LedgerEntry[],
  grantsFromMs = 0,
): {
  readonly verdict: Verdict;
  readonly counts: ReadonlyMap<string, number>;
} {
  const follower = new Follower();
  for (const entry of entries) follower.follow(entry, entry.stampMs < grantsFromMs);
  const refused = entries.flatMap(({ outcomes }) => outcomes).filter(({ replay }) => !replay);
  const deadlocks = refused.filter(({ code }) => code === OutcomeCode.Deadlock).length;
  return { verdict: follower.verdict, counts: follower.counts.set('deadlocks', deadlocks) };
}
