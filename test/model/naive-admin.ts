/**
 * The admin commands and the membership event of the naive machine (test/model/README.md).
 */

import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../src/schema/events.js';
import type { ModelCommand, ModelOutcome } from './model-types.js';
import { changeAccess } from './naive-access.js';
import { endSessionEarly, expireLockIfDue, expireSessionIfDue } from './naive-expiry.js';
import { endDelay, endLease, handOver, holderFields } from './naive-grants.js';
import type { NaiveMachine } from './naive-machine.js';
import { setPolicy } from './naive-policies.js';
import type { DisabledRule } from './naive-records.js';

type Fields = Partial<ModelOutcome>;

/** The most rules that stand at once. */
const RULES_MAX = 256;

/** Carries out an operator's or a guard's command; what is not Ok leaves a refused event. */
export function answerAdmin(machine: NaiveMachine, command: ModelCommand): Fields {
  const { name = '', principal } = command;
  const fields = execute(machine, command);
  const { code = OutcomeCode.Ok } = fields;
  if (code !== OutcomeCode.Ok) {
    machine.emit(EventKind.Refused, { name, principal }, { cause: code });
  }
  return fields;
}

/** The cluster's own: who the members are stands in the entry, here only that it was told. */
export function changeMembers(machine: NaiveMachine, command: ModelCommand): Fields {
  const { principal, memberId = 0, action = 0 } = command;
  const about = { place: memberId, cause: action };
  return { revision: machine.emit(EventKind.Members, { name: '', principal }, about) };
}

function execute(machine: NaiveMachine, command: ModelCommand): Fields {
  switch (command.kind) {
    case CommandKind.ForceRelease:
      return forceRelease(machine, command);
    case CommandKind.Disable:
      return disable(machine, command);
    case CommandKind.Enable:
      return enable(machine, command);
    case CommandKind.ExpireSession:
      return expireSession(machine, command);
    case CommandKind.ReportRefusal:
      return reportRefusal(machine, command);
    case CommandKind.ShortenGrace:
      return shortenGrace(machine, command);
    case CommandKind.PolicySet:
      return setPolicy(machine, command);
    default:
      return changeAccess(machine, command);
  }
}

function forceRelease(machine: NaiveMachine, command: ModelCommand): Fields {
  const { name = '', lease, token } = command;
  expireLockIfDue(machine, name);
  const all = machine.holdersOf(name);
  const named = all.filter(({ id }) => lease === undefined || lease === id);
  const holders = named.filter((holder) => token === undefined || token === holder.token);
  const isWhole = lease === undefined && token === undefined;
  const delays = isWhole ? machine.delaysOf(name) : [];
  const [first] = [...holders, ...delays];
  if (first === undefined) {
    if (all.length === 0) machine.note('force-release of what nobody holds');
    else machine.note(`force-release of another ${named.length === 0 ? 'lease' : 'token'}`);
    const revision = machine.lastRevisionOf(name);
    return { code: OutcomeCode.Conflict, revision, ...holderFields(all[0]) };
  }
  if (lease !== undefined) machine.note('force-release by lease');
  if (token !== undefined) machine.note('force-release by token');
  if (isWhole) machine.note('force-release of whoever holds');
  if (holders.length > 1) machine.note('force-release of several holders');
  if (holders.length < all.length) machine.note('force-release of one of several holders');
  if (holders.length > 0 && delays.length > 0) machine.note('force-release of holders and delays');
  if (machine.ruleFor(name) !== undefined) machine.note('force-release of a disabled name');
  const removed = { ...holderFields(first), revision: machine.revision + 1 };
  for (const holder of holders) endLease(machine, holder, LeaseEnd.Forced);
  for (const delay of delays) endDelay(machine, delay, LeaseEnd.Forced);
  const held = machine.leases.length;
  handOver(machine);
  if (machine.leases.length > held) machine.note('force-release hands over');
  return removed;
}

function sameRule(machine: NaiveMachine, command: ModelCommand): DisabledRule | undefined {
  const { name = '', isPrefix = false } = command;
  return machine.rules.find((rule) => rule.name === name && rule.isPrefix === isPrefix);
}

function disable(machine: NaiveMachine, command: ModelCommand): Fields {
  const { name = '', isPrefix = false, principal } = command;
  const known = sameRule(machine, command);
  if (known !== undefined) {
    machine.note('disabled already');
    return { revision: known.revision };
  }
  if (machine.rules.length >= RULES_MAX) return { code: OutcomeCode.Limit, blob: 'disabled' };
  const place = isPrefix ? 1 : 0;
  const revision = machine.emit(EventKind.Disabled, { name, principal }, { place });
  machine.rules.push({ name, isPrefix, revision });
  return { revision };
}

function enable(machine: NaiveMachine, command: ModelCommand): Fields {
  const { name = '', isPrefix = false, principal } = command;
  const known = sameRule(machine, command);
  if (known === undefined) {
    machine.note('enabled already');
    return { revision: 0 };
  }
  machine.rules = machine.rules.filter((rule) => rule !== known);
  const place = isPrefix ? 1 : 0;
  return { revision: machine.emit(EventKind.Enabled, { name, principal }, { place }) };
}

function expireSession(machine: NaiveMachine, command: ModelCommand): Fields {
  const session = machine.sessions.find(({ number }) => number === command.targetSession);
  if (session !== undefined) expireSessionIfDue(machine, session);
  if (session?.state !== 'live') return { code: OutcomeCode.SessionExpired };
  endSessionEarly(machine, session, 'expelled');
  const about = { name: '', principal: session.principal };
  const cause = LeaseEnd.Forced;
  return { revision: machine.emit(EventKind.Expelled, about, { cause }) };
}

function reportRefusal(machine: NaiveMachine, command: ModelCommand): Fields {
  const { name = '', principal, token = 0, mark: place = 0 } = command;
  const cause = OutcomeCode.StaleToken;
  const about = { token, place, cause };
  return { revision: machine.emit(EventKind.Fenced, { name, principal }, about) };
}

function shortenGrace(machine: NaiveMachine, command: ModelCommand): Fields {
  const { principal, graceMs = 0 } = command;
  const wanted = machine.now === 0 && graceMs === 0 ? 1 : graceMs;
  const left = Math.max(0, machine.grantsFrom - machine.now);
  if (wanted >= left) {
    machine.note(left === 0 ? 'no grace to shorten' : 'grace is not lengthened');
    return { ttlMs: left };
  }
  machine.note(wanted === 0 ? 'grace ended' : 'grace shortened');
  machine.grantsFrom = machine.now + wanted;
  const revision = machine.emit(EventKind.Grace, { name: '', principal }, { place: wanted });
  return { revision, ttlMs: wanted };
}
