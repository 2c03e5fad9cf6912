/**
 * A second lock machine, written only from docs/reference/semantics.md and test/model/README.md to
 * be obviously correct. It searches plain arrays, and shares nothing with src/core/locks but the
 * command and outcome codes.
 */

import { EventKind } from '../../src/schema/events.js';
import type { Settings } from '../../src/schema/settings.js';
import {
  compactOptions,
  type ModelCommand,
  type ModelCompletion,
  type ModelEvent,
  type ModelLock,
  type ModelOptions,
  type ModelOutcome,
  type ModelStep,
} from './model-types.js';
import { executeCommand } from './naive-commands.js';
import { sweep } from './naive-expiry.js';
import {
  type AccessState,
  type DelayRecord,
  type DisabledRule,
  type EndedLease,
  emptyAccess,
  type LeaseRecord,
  type LockRecord,
  leaseDeadline,
  type Policy,
  type RequestRecord,
  type SessionRecord,
  type WaitRecord,
  waitDeadline,
} from './naive-records.js';
import { answerRequest } from './naive-requests.js';

export interface EventFields {
  readonly token?: number;
  readonly place?: number;
  readonly cause?: number;
  readonly options?: ModelOptions;
}

/** The whole state and its rules. One instance applies one log. */
export class NaiveMachine {
  readonly settings: Settings;
  now = 0;
  revision = 0;
  /** What may be logged; entries say it, and it never falls. */
  featureLevel = 1;
  /** F: the last revision that deleted idle locks share. */
  sharedFloor = 0;
  /** After a restore nothing is granted before this time. */
  grantsFrom = 0;
  locks: LockRecord[] = [];
  /** In the order in which they became idle. */
  idle: LockRecord[] = [];
  /** Names that the next hand-over looks at. */
  readonly locksToGrant: string[] = [];
  leases: LeaseRecord[] = [];
  /** In the order in which they began. */
  delays: DelayRecord[] = [];
  /** By place. */
  waits: WaitRecord[] = [];
  sessions: SessionRecord[] = [];
  /** Sessions ever opened; the newest has this number. */
  sessionsOpened = 0;
  /** Free-form ids, keyed by principal and id. */
  free = new Map<string, RequestRecord>();
  /** Newest last. */
  ended: EndedLease[] = [];
  /** What is disabled, oldest first. */
  rules: DisabledRule[] = [];
  policies: Policy[] = [];
  access: AccessState = emptyAccess();
  /** How often each path of the rules was taken, by a name for it. */
  readonly paths = new Map<string, number>();
  private events: ModelEvent[] = [];
  completions: ModelCompletion[] = [];
  /** The leases and sessions that this entry gave an id, in that order. */
  issued: (readonly ['lease' | 'session', number])[] = [];

  constructor(settings: Settings) {
    this.settings = { ...settings };
  }

  /** Applies one entry at `stamp` (cluster time, ms, never falling) and says all that it gave. */
  apply(stamp: number, commands: readonly ModelCommand[]): ModelStep {
    this.beginEntry(stamp, this.featureLevel);
    const outcomes = commands.map((command) => this.applyCommand(command));
    return this.endEntry(outcomes);
  }

  /** The first part of an entry: the jump, then idle locks beyond the bound go, then the sweep. */
  beginEntry(stamp: number, featureLevel: number, floor = 0, restartsGrace = false): void {
    const isUnused = this.leases.length + this.delays.length + this.waits.length === 0;
    if (restartsGrace && (this.isInGrace || isUnused)) {
      const { leaseTtlMsGreatest: lease, sessionTtlMsGreatest: session } = this.settings;
      const ttls = this.policies.flatMap((each) => [
        each.ttlMsMin,
        each.ttlMsDefault,
        each.ttlMsMax,
      ]);
      const ttlMs = Math.max(lease, session, ...ttls.map((each) => each ?? 0));
      this.grantsFrom = Math.max(this.grantsFrom, stamp + ttlMs + lease);
      this.note(this.isInGrace && !isUnused ? 'grace restarted with waiters' : 'grace restarted');
    }
    this.now = stamp;
    this.featureLevel = Math.max(this.featureLevel, featureLevel);
    this.events = [];
    this.completions = [];
    this.issued = [];
    const place = this.revision;
    this.revision = Math.max(place, floor);
    if (floor > place) this.emit(EventKind.Jumped, { name: '', principal: 0 }, { place });
    sweep(this);
  }

  /** One command of the entry. */
  applyCommand(command: ModelCommand): ModelOutcome {
    return answerRequest(this, command, (request) => executeCommand(this, command, request));
  }

  /** Ends the entry that answered `outcomes`. */
  endEntry(outcomes: ModelOutcome[]): ModelStep {
    return { outcomes, completions: this.completions, events: this.events };
  }

  /** What a read of `name` shows at the last stamp: dead holders and waiters are not there. */
  get(name: string): ModelLock {
    const holder = this.holdersOf(name).find((lease) => leaseDeadline(lease) > this.now);
    const isHeld = holder !== undefined;
    const alive = this.waitersOf(name).filter((wait) => waitDeadline(wait) > this.now);
    return {
      token: isHeld ? holder.token : 0,
      since: isHeld ? holder.granted : 0,
      deadline: isHeld ? leaseDeadline(holder) : 0,
      places: alive.map((wait) => wait.place),
    };
  }

  /** Counts a path that the test wants to see taken. */
  note(path: string): void {
    this.paths.set(path, (this.paths.get(path) ?? 0) + 1);
  }

  // Finding.

  get isInGrace(): boolean {
    return this.now < this.grantsFrom;
  }

  /** Oldest token first. */
  holdersOf(name: string): LeaseRecord[] {
    return this.leases
      .filter(({ names }) => names.includes(name))
      .sort((a, b) => a.token - b.token);
  }

  delaysOf(name: string): DelayRecord[] {
    return this.delays.filter(({ names }) => names.includes(name));
  }

  /** The holders of a lock, then its delays. */
  takersOf(name: string): (LeaseRecord | DelayRecord)[] {
    return [...this.holdersOf(name), ...this.delaysOf(name)];
  }

  waitersOf(name: string): WaitRecord[] {
    return this.waits.filter(({ names }) => names.includes(name));
  }

  findLock(name: string): LockRecord | undefined {
    return this.locks.find((lock) => lock.name === name);
  }

  leasesOfSession(session: SessionRecord): LeaseRecord[] {
    return this.leases
      .filter((lease) => lease.session === session)
      .sort((a, b) => a.token - b.token);
  }

  waitsOfSession(session: SessionRecord): WaitRecord[] {
    return this.waits.filter((wait) => wait.session === session).sort((a, b) => a.place - b.place);
  }

  /** The lock's last revision; F when there is no such lock. */
  lastRevisionOf(name: string): number {
    return this.findLock(name)?.lastRevision ?? this.sharedFloor;
  }

  /** The oldest rule that covers `name`. */
  ruleFor(name: string): DisabledRule | undefined {
    const covering = this.rules.filter((rule) => {
      return rule.isPrefix ? name.startsWith(rule.name) : name === rule.name;
    });
    return covering.reduce<DisabledRule | undefined>((oldest, rule) => {
      return oldest === undefined || rule.revision < oldest.revision ? rule : oldest;
    }, undefined);
  }

  // Effects.

  /** Emits an event of the next revision, which is returned. */
  emit(
    kind: number,
    { name, principal }: { readonly name: string; readonly principal: number },
    fields: EventFields,
  ): number {
    this.revision += 1;
    const { token = 0, place = 0, cause = 0 } = fields;
    const event = { kind, revision: this.revision, name, token, place, cause, principal };
    const options = compactOptions(fields.options ?? {});
    this.events.push(options === undefined ? event : { ...event, options });
    return this.revision;
  }

  /** Keeps the newest ended leases, as many as the setting says. */
  forgetEnded(): void {
    while (this.ended.length > this.settings.endedLeasesMax) {
      this.ended.shift();
      this.note('ended lease forgotten');
    }
  }
}
