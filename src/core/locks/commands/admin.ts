/**
 * Operator commands and guard reports. Each has one effect and one result per request id (I6), and
 * emits an event even when it is rejected. Authorization happens before a command is logged.
 */

import { assert } from '../../../collections/assert.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind, LeaseEnd } from '../../../schema/events.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import type { Command } from '../command.js';
import { answerKnown, refuseField } from '../dedup/requests.js';
import { storeResult } from '../dedup/storing.js';
import type { LockEvent } from '../event.js';
import { expireLockIfDue } from '../grants/hand-over.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { redirectsCommand } from '../shards/routing.js';
import { shared } from '../sync/own-changes.js';
import { SessionState } from '../tables/session-table.js';
import { NONE } from '../tables/table.js';
import { forceRelease } from './force-release.js';
import type { Handler } from './handler.js';
import { expelSession, expireSessionIfDue } from './sessions.js';

/** Replicated behaviour: changing this limit requires a new version of the operation (I11). */
export const DISABLED_NAMES_MAX = 256;

/** Wraps a rule, so that it runs once for a request id and leaves an event when it is rejected. */
export function once(rule: Handler, { needsOwner = false } = {}): Handler {
  return (state, command, outcome) => {
    if (command.requestKind !== RequestKind.Free) {
      refuseField(outcome, OutcomeCode.BadRequest, 'request');
      return;
    }
    state.currentSession = NONE;
    if (answerKnown(state, command, outcome, expireLockIfDue)) return;
    if (needsOwner && redirectsCommand(state, command, outcome)) return;
    assert(command.notAfter < 0 || state.now < command.notAfter, 'I6: no expired change is made');
    rule(state, command, outcome);
    if (outcome.code !== OutcomeCode.Ok) {
      namedEvent(state, command, EventKind.Refused).cause = outcome.code;
    }
    storeResult(state, command, outcome);
  };
}

/** As `once`, for a change of the configuration that all shards share. */
export function onceShared(rule: Handler): Handler {
  return once(shared(rule));
}

export const ADMIN_HANDLERS = {
  ForceRelease: once(forceRelease, { needsOwner: true }),
  Disable: onceShared(disable),
  Enable: onceShared(enable),
  ExpireSession: once(expireSession),
  ReportRefusal: once(reportRefusal, { needsOwner: true }),
  ShortenGrace: once(shortenGrace),
};

/** Rejects new acquires of the name or prefix. The holder and the queue are not affected. */
function disable(state: MachineState, command: Command, outcome: Outcome): void {
  const { disabled } = state;
  const { bytes, nameOffset, nameBytes, isPrefix } = command;
  const known = disabled.find(bytes, nameOffset, nameBytes, isPrefix);
  if (known !== undefined) {
    outcome.revision = known.revision;
    return;
  }
  if (disabled.count >= DISABLED_NAMES_MAX) {
    refuseField(outcome, OutcomeCode.Limit, 'disabled');
    return;
  }
  const name = state.keep(bytes, nameOffset, nameBytes);
  const event = adminEvent(state, command, EventKind.Disabled, name);
  event.place = isPrefix ? 1 : 0;
  outcome.revision = event.revision;
  disabled.add({
    name,
    isPrefix,
    revision: event.revision,
    since: state.now,
    principal: command.principal,
    actor: state.keep(bytes, command.actorOffset, command.actorBytes),
    reason: state.keep(bytes, command.reasonOffset, command.reasonBytes),
  });
}

/** Removes the rule for exactly this name or prefix. The revision is 0 if there is none. */
function enable(state: MachineState, command: Command, outcome: Outcome): void {
  const { disabled } = state;
  const { bytes, nameOffset, nameBytes, isPrefix } = command;
  const rule = disabled.find(bytes, nameOffset, nameBytes, isPrefix);
  if (rule === undefined) return;
  disabled.remove(rule);
  const event = adminEvent(state, command, EventKind.Enabled, state.letPass(rule.name));
  event.place = isPrefix ? 1 : 0;
  outcome.revision = event.revision;
}

/** Ends a live session, whoever owns it, with its waits and leases. */
function expireSession(state: MachineState, command: Command, outcome: Outcome): void {
  const { sessions } = state;
  const session = sessions.find(command.target0, command.target1, command.target2, command.target3);
  if (state.expelledSession === NONE) {
    if (session !== NONE) expireSessionIfDue(state, session);
    if (session === NONE || sessions.state[session] !== SessionState.Live) {
      outcome.code = OutcomeCode.SessionExpired;
      return;
    }
    state.expelledSession = session;
    state.jobs.before(expelSession(state, session));
  }
  state.expelledSession = NONE;
  const event = namedEvent(state, command, EventKind.Expelled);
  event.cause = LeaseEnd.Forced;
  event.principal = sessions.principal[session] as number;
  outcome.revision = event.revision;
}

/** Changes no state; only emits an event. */
function reportRefusal(state: MachineState, command: Command, outcome: Outcome): void {
  const event = namedEvent(state, command, EventKind.Fenced);
  event.token = command.token;
  event.place = command.mark;
  event.cause = OutcomeCode.StaleToken;
  outcome.revision = event.revision;
}

/** Makes a restore's grace period end earlier. The sweep then grants the waiters. */
function shortenGrace(state: MachineState, command: Command, outcome: Outcome): void {
  // A grantsFrom of 0 would tell the sweep that no lock is reserved.
  const grantsFrom = Math.max(1, state.now + command.graceMs);
  const isShorter = grantsFrom < state.grantsFrom;
  if (isShorter) state.grantsFrom = grantsFrom;
  outcome.ttlMs = Math.max(0, state.grantsFrom - state.now);
  if (!isShorter) return;
  const event = namedEvent(state, command, EventKind.Grace);
  event.place = outcome.ttlMs;
  outcome.revision = event.revision;
  if (outcome.ttlMs > 0) return;
  // The reserved locks are overdue now, so lazy expiry must look at every lock again.
  state.isDrained = false;
  state.checkedLocks.clear();
}

/** Emits an event with the command's name, which may be empty and need not belong to a lock. */
export function namedEvent(state: MachineState, command: Command, kind: EventKind): LockEvent {
  const { bytes, nameOffset, nameBytes } = command;
  const name = state.keep(bytes, nameOffset, nameBytes);
  return adminEvent(state, command, kind, name === 0 ? 0 : state.letPass(name));
}

export function adminEvent(
  state: MachineState,
  command: Pick<Command, 'principal'>,
  kind: EventKind,
  name: number,
): LockEvent {
  const event = state.events.add();
  event.kind = kind;
  event.revision = state.nextRevision();
  event.token = 0;
  event.place = 0;
  event.cause = 0;
  event.principal = command.principal;
  event.name = name;
  return event;
}
