/**
 * Checks the invariants that can be verified from events alone, tracking holders and waiters as a
 * watcher would.
 */

import { OutcomeCode } from '../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../src/schema/events.js';
import { Mode } from '../../src/schema/primitives.js';
import type { ModelEvent, ModelOptions, ModelStep } from './model-types.js';

const RULES = 'a rule is made once and taken away once';

/** The name or prefix that a Disabled or Enabled is about. */
function ruleOf({ name, place }: ModelEvent): string {
  return `${place} ${name}`;
}

const WHOLE = 'a set is whole';

/** What all events of one set have in common. */
function sharedPart({ kind, token, place, cause, options }: ModelEvent): string {
  const end = kind === EventKind.ShareEnded ? EventKind.Ended : kind;
  return JSON.stringify([end, token, place, cause, options]);
}

type Claims = Map<number, ModelOptions>;

function claimsOn(locks: Map<string, Claims>, name: string): Claims {
  const claims = locks.get(name) ?? new Map();
  locks.set(name, claims);
  return claims;
}

function demand(holds: boolean, rule: string, event: ModelEvent): void {
  if (!holds) throw new Error(`${rule}: ${JSON.stringify(event)}`);
}

/** Follows one log; `check` throws at the first entry that breaks an invariant. */
export class InvariantChecker {
  private token = 0;
  /** By name, the options of each holder and each delay, by token. */
  private readonly holders = new Map<string, Map<number, ModelOptions>>();
  private readonly delays = new Map<string, Map<number, ModelOptions>>();
  /** The first event of a set, and how many of its events are still to come. */
  private set: { first: ModelEvent; left: number } | null = null;
  /** Places in each queue, first first. */
  private readonly queues = new Map<string, number[]>();
  /** Names and prefixes that are disabled. */
  private readonly rules = new Set<string>();

  /** The stamp of the entry that is checked. */
  private now = 0;

  constructor(
    private revision = 0,
    public grantsFrom = 0,
  ) {}

  /** Checks the events of the next entry against all before. */
  check(step: ModelStep, now = 0): void {
    this.now = now;
    for (const event of step.events) {
      if (event.kind === EventKind.Jumped) {
        const isRise = event.place === this.revision && event.revision > this.revision;
        demand(isRise && event === step.events[0], 'a jump rises, and begins its entry', event);
        this.revision = event.revision;
        continue;
      }
      demand(event.revision === this.revision + 1, 'revisions are consecutive', event);
      this.revision = event.revision;
      this.checkEvent(event, this.firstOfSet(event));
    }
    if (this.set !== null) demand(false, WHOLE, this.set.first);
  }

  /** The events of a set follow each other and say the same. Returns the first of them. */
  private firstOfSet(event: ModelEvent): ModelEvent {
    this.set ??= { first: event, left: event.options?.setSize ?? 1 };
    const { first } = this.set;
    demand(sharedPart(first) === sharedPart(event), WHOLE, event);
    this.set.left -= 1;
    if (this.set.left === 0) this.set = null;
    return first;
  }

  private checkGrant(event: ModelEvent, first: ModelEvent, queue: number[]): void {
    const { name, token, place, options = {} } = event;
    const holders = claimsOn(this.holders, name);
    demand(this.now >= this.grantsFrom, 'I2: nothing is granted in the grace period', event);
    demand(event !== first || token > this.token, 'I2: tokens rise', event);
    demand(token === first.revision, 'a token is the revision of its grant', event);
    this.token = token;
    if (options.previousToken !== undefined) {
      demand(holders.delete(options.previousToken), 'a new token replaces a held one', event);
    } else {
      // Who was in the queue is granted, whatever is disabled; nobody else is.
      demand(place > 0 || !this.isDisabled(name), 'a disabled name takes nobody', event);
      // Place 0: granted at once, which nobody may be while somebody waits.
      demand((queue.shift() ?? 0) === place, 'I7: first come, first served', event);
    }
    holders.set(token, options);
    const all = [...holders.values(), ...claimsOn(this.delays, name).values()];
    const { mode = Mode.Exclusive } = options;
    const isAlike = all.every((one) => one.mode === mode);
    demand(mode !== Mode.Exclusive || all.length === 1, 'I1: a writer is alone', event);
    demand(mode === Mode.Exclusive || isAlike, 'I1: holders have one mode', event);
    const permits = all.reduce((sum, one) => sum + (one.permits ?? 0), 0);
    const isWithin = all.every(({ capacity = 0 }) => permits <= capacity);
    demand(isWithin, 'permits are within the capacity of each holder', event);
  }

  private checkEnd(event: ModelEvent): void {
    const { name, token, options = {} } = event;
    const holders = claimsOn(this.holders, name);
    demand(holders.delete(token), 'a lease ends that was held', event);
    const isLast = event.kind === EventKind.Ended;
    demand(isLast === (holders.size === 0), 'only the last holder emits Ended', event);
    if (options.unavailableUntil === undefined) return;
    demand(options.unavailableUntil > this.now, 'a delay ends later', event);
    demand(event.cause !== LeaseEnd.Forced, 'a forced release leaves no delay', event);
    claimsOn(this.delays, name).set(token, options);
  }

  private checkDelayEnd(event: ModelEvent): void {
    const delays = claimsOn(this.delays, event.name);
    const until = delays.get(event.token)?.unavailableUntil;
    demand(until !== undefined, 'a delay ends that was there', event);
    const isDue = event.cause === LeaseEnd.Forced || this.now >= (until ?? 0);
    demand(isDue, 'a delay lasts its time', event);
    delays.delete(event.token);
  }

  private checkQueued(event: ModelEvent, first: ModelEvent, queue: number[]): void {
    const { name } = event;
    const users = claimsOn(this.holders, name).size + claimsOn(this.delays, name).size;
    const isBusy = users + queue.length > 0 || this.now < this.grantsFrom;
    demand(isBusy || event.options?.setSize !== undefined, 'nobody queues for a free lock', event);
    demand(!this.isDisabled(name), 'nobody queues for a disabled name', event);
    demand(event.place === first.revision, 'a place is the revision of its Queued', event);
    queue.push(event.place);
  }

  private isDisabled(name: string): boolean {
    if (this.rules.has(`0 ${name}`)) return true;
    return [...this.rules].some((rule) => rule.startsWith('1 ') && name.startsWith(rule.slice(2)));
  }

  private checkEvent(event: ModelEvent, first: ModelEvent): void {
    const { name } = event;
    const queue = this.queues.get(name) ?? [];
    this.queues.set(name, queue);
    switch (event.kind) {
      case EventKind.Granted:
        this.checkGrant(event, first, queue);
        break;
      case EventKind.Ended:
      case EventKind.ShareEnded:
        this.checkEnd(event);
        break;
      case EventKind.DelayEnded:
        this.checkDelayEnd(event);
        break;
      case EventKind.Downgraded:
        demand(claimsOn(this.holders, name).has(event.token), 'a holder is downgraded', event);
        claimsOn(this.holders, name).set(event.token, event.options ?? {});
        break;
      case EventKind.Queued:
        this.checkQueued(event, first, queue);
        break;
      case EventKind.YieldRequested:
        demand(queue.at(-1) === event.place, 'the newest waiter asks the holders to yield', event);
        break;
      case EventKind.Disabled:
      case EventKind.Enabled:
        demand(this.rules.has(ruleOf(event)) === (event.kind === EventKind.Enabled), RULES, event);
        if (event.kind === EventKind.Disabled) this.rules.add(ruleOf(event));
        else this.rules.delete(ruleOf(event));
        break;
      case EventKind.Refused:
        demand(event.cause !== 0 && event.token === 0, 'a refusal names its code', event);
        break;
      case EventKind.Fenced:
        demand(event.cause === OutcomeCode.StaleToken, 'a guard refuses stale tokens', event);
        break;
      case EventKind.Access:
      case EventKind.Settings:
        // Only a reader of every lock may see them.
        demand(name === '' && event.cause === 0, 'a change of access has no name', event);
        break;
      case EventKind.Grace:
        demand(this.now + event.place < this.grantsFrom, 'a grace period only shrinks', event);
        this.grantsFrom = this.now + event.place;
        break;
      case EventKind.Read:
        demand(event.cause === 0, 'a read was not refused', event);
        break;
      case EventKind.Expelled:
        demand(
          event.name === '' && event.cause === LeaseEnd.Forced,
          'a session has no name',
          event,
        );
        break;
      default:
        demand(queue.includes(event.place), 'a waiter leaves that stood there', event);
        queue.splice(queue.indexOf(event.place), 1);
    }
  }
}
