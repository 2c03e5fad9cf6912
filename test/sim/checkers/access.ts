/**
 * Checks authentication and authorization against the committed log. A request may be decided by
 * any access state from the last change that was acknowledged before it was sent, up to the state
 * in which it was logged or answered. The naive machine supplies these states.
 */

import type { Settings } from '../../../src/schema/settings.js';
import type { ModelCommand } from '../../model/model-types.js';
import { changeAccess } from '../../model/naive-access.js';
import { matchOf } from '../../model/naive-identity.js';
import { NaiveMachine } from '../../model/naive-machine.js';
import type { AccessState } from '../../model/naive-records.js';
import type { LedgerEntry, SeenOutcome } from '../ledger.js';
import { type AccessHistory, type Attempt, unixMsAt } from '../sim-security.js';
import { hexOf, type LoggedOperation, operationsOf, textOf } from './logged-operation.js';
import { Reader } from './model.js';
import { Verdict } from './verdict.js';

const [OK, QUEUED] = [0, 1];
const UNAUTHENTICATED = 40;
const BUILT_IN = 1;
const [HELLO, GET, OPEN, RENEW_SESSION, CLOSE, ACQUIRE] = [1, 6, 32, 33, 34, 36];
const [RENEW, RELEASE, FORCE, ROLE_REMOVE] = [37, 38, 42, 70];
const [FIRST_CHANGE, LAST_CHANGE] = [64, 79];
/** The commands that keep or end something, for which a caller needs no credentials. */
const KEEPS = new Set([RENEW_SESSION, CLOSE, RENEW, RELEASE]);
/** Any one of these verbs allows the command. */
const VERBS = new Map([
  [GET, ['read', 'lock', 'force']],
  [OPEN, ['lock']],
  [ACQUIRE, ['lock']],
  [FORCE, ['force']],
  [ROLE_REMOVE, ['auth']],
]);

/** The access state from the change of this revision on, and when its leader made the entry. */
interface Epoch {
  readonly access: AccessState;
  readonly revision: number;
  readonly madeUs: number;
}

interface Caller {
  readonly number: number;
  readonly roles: readonly string[];
}

/** Undefined if the token is not valid at this time. */
function callerOf(access: AccessState, hash: string | null, atUs: number): Caller | undefined {
  if (!access.isEnabled) return { number: BUILT_IN, roles: ['admin'] };
  if (hash === null) return { number: BUILT_IN, roles: [access.anonymousRole] };
  const [issuerName, value, expiryMs] = hash.split('.');
  if (value !== undefined) {
    const name = access.bindings.get(matchOf({ issuerName, value })) ?? '';
    return Number(expiryMs) > unixMsAt(atUs) ? access.principals.get(name) : undefined;
  }
  return [...access.principals.values()].find(({ tokens }) => {
    const expiresAt = tokens.find((token) => token.hash === hash)?.expiresAt;
    return expiresAt === 0 || (expiresAt ?? 0) > unixMsAt(atUs);
  });
}

/** `name` is '' where a verb on any name is enough. */
function hasVerb(access: AccessState, caller: Caller, verbs: readonly string[], name: string) {
  const rules = caller.roles.flatMap((role) => [...(access.roles.get(role) ?? [])]);
  const grants = ([prefix, granted]: [string, string[]]): boolean =>
    (name === '' || name.startsWith(prefix)) && verbs.some((verb) => granted.includes(verb));
  return caller.roles.includes('admin') || rules.some(grants);
}

function describe({ kind, id, name, tokenHash, sentUs }: Attempt): string {
  const token = tokenHash === null ? 'no token' : `the token ${tokenHash.slice(0, 16)}`;
  return `command ${kind} ${id} ${name}, sent at ${sentUs} µs with ${token},`;
}

class Follower {
  readonly verdict = new Verdict('access');
  private readonly machine: NaiveMachine;
  private readonly epochs: Epoch[];
  private readonly attempts: ReadonlyMap<string, Attempt>;
  /** The principal and the lock of each lease and session by its id, and of each wait by place. */
  private readonly owned = new Map<string | number, { owner: number; name: string }>();

  constructor(
    private readonly history: AccessHistory,
    settings: Settings,
  ) {
    this.machine = new NaiveMachine(settings);
    this.epochs = [{ access: this.machine.access, revision: 0, madeUs: 0 }];
    this.attempts = new Map(history.attempts.map((attempt) => [attempt.id, attempt]));
  }

  follow(entry: LedgerEntry): void {
    for (const [at, operation] of operationsOf(entry.data).entries()) {
      const outcome = entry.outcomes[at];
      if (outcome === undefined) continue;
      const attempt = this.attempts.get(textOf(operation.fields[1]) ?? 'none');
      if (attempt !== undefined) this.checkLogged(attempt, operation, outcome);
      if (outcome.replay || outcome.code > QUEUED) continue;
      this.checkOwner(operation, outcome);
      if (outcome.kind < FIRST_CHANGE || outcome.kind > LAST_CHANGE) continue;
      this.change(new Reader().commandOf(operation), outcome.revision, entry.madeUs);
    }
    for (const { place, outcome } of entry.completions) {
      const wait = this.owned.get(place);
      if (wait !== undefined && outcome.code === OK) this.owned.set(outcome.id, wait);
    }
  }

  checkQuery(attempt: Attempt): void {
    const { kind, reply, tokenHash } = attempt;
    if (reply === undefined) return;
    const states = this.statesFor(attempt, reply.atUs);
    if (kind === GET && reply.code === OK) {
      const isAllowed = states.some((access) => this.allows(access, attempt));
      this.verdict.demand(isAllowed, () => `${describe(attempt)} was answered`);
    }
    if (kind !== HELLO || tokenHash === null) return;
    const isValid = states.every((access) => callerOf(access, tokenHash, reply.atUs) !== undefined);
    const isRefused = reply.code === UNAUTHENTICATED && reply.wasInTouch;
    this.verdict.demand(!isValid || !isRefused, () => `${describe(attempt)} was valid and refused`);
  }

  private change(command: ModelCommand, revision: number, madeUs: number): void {
    if (revision === 0) return;
    changeAccess(this.machine, command);
    this.epochs.push({ access: this.machine.access, revision, madeUs });
  }

  private statesFor({ sentUs }: Attempt, untilUs = Number.POSITIVE_INFINITY): AccessState[] {
    const told = this.history.acknowledged.filter(({ atUs }) => atUs <= sentUs);
    const least = Math.max(0, ...told.map(({ revision }) => revision));
    const possible = this.epochs.filter((it) => it.revision >= least && it.madeUs <= untilUs);
    return possible.map(({ access }) => access);
  }

  /** `logged`: the principal in the log. `renewed`: the lock of a lease that needs the verb. */
  private allows(access: AccessState, attempt: Attempt, logged?: number, renewed?: string) {
    const caller = callerOf(access, attempt.tokenHash, attempt.sentUs);
    if (caller === undefined || (logged ?? caller.number) !== caller.number) return false;
    if (renewed !== undefined) return hasVerb(access, caller, ['lock'], renewed);
    const verbs = VERBS.get(attempt.kind) ?? [];
    return KEEPS.has(attempt.kind) || hasVerb(access, caller, verbs, attempt.name);
  }

  private checkLogged(attempt: Attempt, operation: LoggedOperation, { code }: SeenOutcome): void {
    const { principal, fields } = operation;
    const lease = attempt.kind === RENEW ? this.owned.get(hexOf(fields[5])) : undefined;
    const renewed = code === OK && lease?.owner !== BUILT_IN ? lease?.name : undefined;
    const states = this.statesFor(attempt);
    const isAllowed = states.some((access) => this.allows(access, attempt, principal, renewed));
    this.verdict.demand(isAllowed, () => `${describe(attempt)} is logged for ${principal}`);
  }

  /** For a command that had its effect. */
  private checkOwner({ principal, fields }: LoggedOperation, outcome: SeenOutcome): void {
    const { kind, code, id, revision } = outcome;
    const used = [fields[2], kind === RENEW || kind === RELEASE ? fields[5] : null].map(hexOf);
    for (const usedId of used) {
      const owner = this.owned.get(usedId)?.owner;
      if (owner === undefined) continue;
      const mayShare = (this.machine.access.isEnabled ? owner : principal) === BUILT_IN;
      this.verdict.demand(owner === principal || mayShare, () => {
        return `principal ${principal} used ${usedId} of principal ${owner} in command ${kind}`;
      });
    }
    if (kind !== OPEN && kind !== ACQUIRE) return;
    const name = kind === ACQUIRE ? (textOf(fields[5]) ?? '') : '';
    this.owned.set(code === QUEUED ? revision : id, { owner: principal, name });
  }
}

export function checkAccess(
  entries: readonly LedgerEntry[],
  history: AccessHistory,
  settings: Settings,
): Verdict {
  const follower = new Follower(history, settings);
  for (const entry of entries) follower.follow(entry);
  for (const attempt of history.attempts) follower.checkQuery(attempt);
  return follower.verdict;
}
