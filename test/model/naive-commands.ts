/**
 * The checks, in order, and the effect of each command in the naive machine
 * (test/model/README.md).
 */

import { PRINCIPAL_CLUSTER } from '../../src/core/locks/command.js';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { areSettingsValid, type SettingName, SettingNumber } from '../../src/schema/settings.js';
import {
  type ModelCommand,
  type ModelOutcome,
  type ModelTarget,
  outcomeOf,
} from './model-types.js';
import { addNote } from './naive-access.js';
import { acquire } from './naive-acquire.js';
import { answerAdmin, changeMembers } from './naive-admin.js';
import { endSession, endSessionEarly, endWaitsOf, settleLease } from './naive-expiry.js';
import { freeResultDeadAt, handOver, leave, moveLease } from './naive-grants.js';
import { holdsRevoked, report } from './naive-identity.js';
import { convert, release, renew } from './naive-leases.js';
import type { NaiveMachine } from './naive-machine.js';
import { type RequestRecord, type SessionRecord, waitDeadline } from './naive-records.js';
import {
  acknowledgeAlone,
  findFree,
  findSession,
  isBeyondWindow,
  isFreeFull,
  keyOfFree,
  settleRequest,
  storeSequence,
} from './naive-requests.js';

/** Carries out `command`, which is new; a wait that it queues finishes `request`. */
export function executeCommand(
  machine: NaiveMachine,
  command: ModelCommand,
  request: RequestRecord,
): ModelOutcome {
  const fields = answer(machine, command, request);
  return outcomeOf({ kind: command.kind, entryTime: machine.now, ...fields });
}

type Fields = Partial<ModelOutcome>;

function answer(machine: NaiveMachine, command: ModelCommand, request: RequestRecord): Fields {
  switch (command.kind) {
    case CommandKind.SessionOpen:
      return openSession(machine, command);
    case CommandKind.SessionRenew:
      return renewSession(machine, command);
    case CommandKind.SessionClose:
      return closeSession(machine, command);
    case CommandKind.SessionTakeOver:
      return takeOver(machine, command);
    case CommandKind.Upgrade:
    case CommandKind.Downgrade:
      return convert(machine, command);
    case CommandKind.Acquire:
      return acquire(machine, command, request);
    case CommandKind.Renew:
      return renew(machine, command);
    case CommandKind.Release:
      return release(machine, command);
    case CommandKind.Cancel:
      return cancel(machine, command);
    case CommandKind.Acknowledge:
      return acknowledgeAlone(machine, command);
    case CommandKind.KeepWaits:
      return keepWaits(machine, command);
    case CommandKind.Settings:
      return changeSettings(machine, command);
    case CommandKind.ChangeMembers:
      return changeMembers(machine, command);
    case CommandKind.Note:
      return addNote(machine, command);
    case CommandKind.TokensUsed:
    case CommandKind.Sender:
      return report(machine, command);
    default:
      return answerAdmin(machine, command);
  }
}

function badRequest(field: string): Fields {
  return { code: OutcomeCode.BadRequest, blob: field };
}

function openSession(machine: NaiveMachine, command: ModelCommand): Fields {
  const { settings } = machine;
  const ttlMs = command.ttlMs ?? settings.sessionTtlMsDefault;
  if (ttlMs < settings.sessionTtlMsLeast || ttlMs > settings.sessionTtlMsGreatest) {
    return badRequest('ttl_ms');
  }
  const live = machine.sessions.filter(
    (session) => session.state === 'live' && session.principal === command.principal,
  );
  if (live.length >= settings.sessionsPerPrincipalMax) {
    return { code: OutcomeCode.Limit, blob: 'sessions' };
  }
  return openedOutcome(addSession(machine, command.principal, ttlMs));
}

function addSession(machine: NaiveMachine, principal: number, ttlMs: number): SessionRecord {
  machine.sessionsOpened += 1;
  const session: SessionRecord = {
    number: machine.sessionsOpened,
    principal,
    ttlMs,
    lastRenewal: machine.now,
    deadline: machine.now + ttlMs,
    state: 'live',
    deadAt: 0,
    floor: 0,
    mark: 0,
    table: new Map(),
  };
  machine.sessions.push(session);
  machine.issued.push(['session', session.number]);
  return session;
}

function openedOutcome({ number, deadline, ttlMs }: SessionRecord): Fields {
  return { subject: `session ${number}`, deadline, ttlMs };
}

function takeOver(machine: NaiveMachine, command: ModelCommand): Fields {
  const old = findSession(machine, command);
  if (old?.state !== 'live') return { code: OutcomeCode.SessionExpired };
  if (command.secret !== old.number || holdsRevoked(machine, old, command.principal))
    return { code: OutcomeCode.Forbidden };
  const session = addSession(machine, old.principal, old.ttlMs);
  endWaitsOf(machine, old, OutcomeCode.SessionExpired, 'taken over');
  for (const lease of machine.leasesOfSession(old)) {
    const isDead = settleLease(machine, lease);
    machine.note(`taken over a ${isDead ? 'dead ' : ''}lease`);
    if (!isDead) moveLease(machine, lease, session);
  }
  endSession(machine, old, 'expired');
  return openedOutcome(session);
}

function renewSession(machine: NaiveMachine, command: ModelCommand): Fields {
  const { settings, now } = machine;
  const session = findSession(machine, command);
  if (session?.state !== 'live') return { code: OutcomeCode.SessionExpired };
  const ttlMs = command.ttlMs ?? session.ttlMs;
  const { ttlMs: asked } = command;
  const { sessionTtlMsLeast: least, sessionTtlMsGreatest: greatest } = settings;
  if (asked !== undefined && (asked < least || asked > greatest)) return badRequest('ttl_ms');
  if (session.deadline > now + ttlMs) machine.note('a shorter session TTL kept the deadline');
  for (const lease of machine.leasesOfSession(session)) settleLease(machine, lease);
  if (holdsRevoked(machine, session, command.principal)) return { code: OutcomeCode.Forbidden };
  session.ttlMs = ttlMs;
  session.lastRenewal = now;
  session.deadline = Math.max(session.deadline, now + ttlMs);
  return { deadline: session.deadline, ttlMs };
}

function closeSession(machine: NaiveMachine, command: ModelCommand): Fields {
  const session = findSession(machine, command);
  if (session?.state === 'closed') return { replay: true };
  if (session?.state !== 'live') return { code: OutcomeCode.SessionExpired };
  endSessionEarly(machine, session, 'closed', command.unfinished);
  return {};
}

/** What a Cancel says of a target whose result is final. */
function cancelled(result: ModelOutcome): Fields {
  const isGrant = result.kind === CommandKind.Acquire && result.code === OutcomeCode.Ok;
  if (!isGrant) return { cause: result.code };
  const { subject, token, revision, deadline, ttlMs, holderSince, holderPrincipal } = result;
  const grant = { subject, token, revision, deadline, ttlMs, holderSince, holderPrincipal };
  return { cause: result.code, ...grant };
}

function cancelKnown(machine: NaiveMachine, record: RequestRecord): Fields {
  if (record.state === 'acknowledged') return { code: OutcomeCode.RequestForgotten };
  settleRequest(machine, record);
  const wait = machine.waits.find((other) => other.request === record);
  if (wait !== undefined) leave(machine, wait, OutcomeCode.Cancelled);
  handOver(machine);
  return cancelled(record.outcome);
}

/** The result that waits for an id which was cancelled before it arrived. */
function cancelledAhead(machine: NaiveMachine): RequestRecord {
  const outcome = outcomeOf({
    code: OutcomeCode.Cancelled,
    entryTime: machine.now,
  });
  const record: RequestRecord = {
    parameters: null,
    notAfter: 0,
    state: 'final',
    outcome,
    deadAt: 0,
  };
  record.deadAt = freeResultDeadAt(machine, record);
  return record;
}

/** True when a Cancel names itself. */
function isSameId({ request }: ModelCommand, target: ModelTarget): boolean {
  if (request.kind === 'sequence' && target.kind === 'sequence') {
    return request.sequence === target.sequence;
  }
  return request.kind === 'free' && target.kind === 'free' && request.id === target.id;
}

function cancel(machine: NaiveMachine, command: ModelCommand): Fields {
  const { target, principal } = command;
  if (target === undefined || isSameId(command, target)) return badRequest('target');
  if (target.kind === 'free') {
    const record = findFree(machine, principal, target.id);
    if (record !== undefined) return cancelKnown(machine, record);
    if (isFreeFull(machine, command.kind)) return { code: OutcomeCode.Limit, blob: 'request' };
    machine.free.set(keyOfFree(principal, target.id), cancelledAhead(machine));
    return { cause: OutcomeCode.Cancelled };
  }
  const session = findSession(machine, command);
  const record = session?.table.get(target.sequence);
  if (record !== undefined) return cancelKnown(machine, record);
  if (session?.state !== 'live') return { code: OutcomeCode.SessionExpired };
  if (target.sequence <= session.floor) return { code: OutcomeCode.RequestForgotten };
  if (isBeyondWindow(machine, session, target.sequence)) {
    return { code: OutcomeCode.Limit, blob: 'sequence' };
  }
  storeSequence(session, target.sequence, cancelledAhead(machine));
  return { cause: OutcomeCode.Cancelled };
}

function keepWaits(machine: NaiveMachine, command: ModelCommand): Fields {
  if (command.principal !== PRINCIPAL_CLUSTER) return { code: OutcomeCode.Forbidden };
  for (const wait of machine.waits) {
    if (wait.session !== null || machine.now >= waitDeadline(wait)) continue;
    if (!command.numbers?.includes(wait.place)) continue;
    machine.note('implicit wait kept');
    wait.lapse = machine.now + machine.settings.implicitLapseMs;
  }
  return {};
}

function changeSettings(machine: NaiveMachine, command: ModelCommand): Fields {
  if (command.principal !== PRINCIPAL_CLUSTER) return { code: OutcomeCode.Forbidden };
  const pairs: [SettingName, number][] = [];
  const numbers = command.numbers ?? [];
  for (let i = 0; i + 1 < numbers.length; i += 2) {
    const found = Object.entries(SettingNumber).find(([, number]) => number === numbers[i]);
    const value = numbers[i + 1] ?? 0;
    if (found === undefined) return badRequest('settings');
    const name = found[0] as SettingName;
    pairs.push([name, value]);
  }
  const changed = { ...machine.settings, ...Object.fromEntries(pairs) };
  if (!areSettingsValid(changed)) return badRequest('settings');
  Object.assign(machine.settings, changed);
  machine.forgetEnded();
  return {};
}
