/**
 * Session commands (open, renew, close) and session expiry. Which connection a session is attached
 * to is not replicated.
 */

import { assert } from '../../../collections/assert.js';
import { STRING_BYTES_MAX } from '../../../collections/byte-store.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { LeaseEnd } from '../../../schema/events.js';
import { RequestKind } from '../../../schema/flat-fields.js';
import { withPart } from '../../../schema/shards/session-parts.js';
import type { Command } from '../command.js';
import { answerKnown, refuseField, sessionOf } from '../dedup/requests.js';
import { storeResult } from '../dedup/storing.js';
import { leaseDeadline, waitDeadline } from '../grants/deadlines.js';
import { endLease, endOverdueLease, expireLockIfDue, handOver } from '../grants/hand-over.js';
import { leaveOverdue, leaveQueue } from '../grants/queue-rules.js';
import { refuseRevoked } from '../grants/revoked-names.js';
import type { Job } from '../jobs.js';
import { DrawPurpose, type MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { SessionState } from '../tables/session-table.js';
import { NONE } from '../tables/table.js';

/** Sets state.currentSession to the command's session, after expiring it if it is overdue. */
export function enterSession(state: MachineState, command: Command): void {
  state.currentSession = NONE;
  if (!command.hasSession) return;
  const session = sessionOf(state, command);
  if (session === NONE) return;
  const { retentions } = state.sessions;
  if (retentions.has(session) && retentions.deadlineOf(session) <= state.now) {
    state.jobs.before(forgetSession(state, session));
    return;
  }
  expireSessionIfDue(state, session);
  state.currentSession = session;
}

/** True when the command's session is known and live, after enterSession. */
export function isSessionLive(state: MachineState): boolean {
  const session = state.currentSession;
  return session !== NONE && state.sessions.state[session] === SessionState.Live;
}

/** Ends a session that is past its deadline: its waits, then its leases, then itself. */
export function expireSessionIfDue(state: MachineState, session: number): void {
  const { sessions } = state;
  if (state.isDrained || sessions.state[session] !== SessionState.Live) return;
  if ((sessions.deadline[session] as number) > state.now) return;
  // All its waits and leases are overdue, so they expire whatever cause is given.
  state.jobs.before(expelSession(state, session));
}

/** Marks a session that has neither leases nor waits as ended; its results stay for a while. */
export function endSession(state: MachineState, session: number, end: SessionState): void {
  const { sessions, settings, now } = state;
  const counts = state.countsOf(sessions.principal[session] as number);
  assert(sessions.state[session] === SessionState.Live, 'a session ends once');
  assert(sessions.firstLease[session] === NONE, 'a session that ends has no leases left');
  assert(sessions.firstWait[session] === NONE, 'a session that ends has no waits left');
  assert(counts.sessions > 0, 'a live session is counted for its principal');
  sessions.digest.touch(session);
  sessions.state[session] = end;
  sessions.endedAt[session] = now;
  sessions.deadlines.remove(session);
  const keepUntil = now + settings.resultRetentionMs;
  sessions.retentions.push(session, keepUntil);
  counts.sessions -= 1;
}

/** Deletes an ended session and its results. */
export function* forgetSession(state: MachineState, session: number): Job {
  const { sessions, results } = state;
  assert(sessions.state[session] !== SessionState.Live, 'I6: a live session keeps its results');
  while (sessions.firstResult[session] !== NONE) {
    results.remove(sessions.firstResult[session] as number);
    yield;
  }
  sessions.remove(session);
}

/** The TTL a session command asks for; -1 when it is out of range. */
function sessionTtl(state: MachineState, ttlMs: number, absent: number): number {
  if (ttlMs === -1) return absent;
  const { sessionTtlMsLeast, sessionTtlMsGreatest } = state.settings;
  return ttlMs < sessionTtlMsLeast || ttlMs > sessionTtlMsGreatest ? -1 : ttlMs;
}

export function applySessionOpen(state: MachineState, command: Command, outcome: Outcome): void {
  if (command.requestKind !== RequestKind.Free) {
    refuseField(outcome, OutcomeCode.BadRequest, 'request');
    return;
  }
  state.currentSession = NONE;
  if (answerKnown(state, command, outcome, expireLockIfDue)) return;
  const { settings } = state;
  const ttlMs = sessionTtl(state, command.ttlMs, settings.sessionTtlMsDefault);
  const counts = state.countsOf(command.principal);
  if (ttlMs === -1) {
    refuseField(outcome, OutcomeCode.BadRequest, 'ttl_ms');
  } else if (counts.sessions >= settings.sessionsPerPrincipalMax) {
    refuseField(outcome, OutcomeCode.Limit, 'sessions');
  } else {
    const metadata = state.keep(command.bytes, command.metadataOffset, command.metadataBytes);
    openSession(state, command.principal, ttlMs, metadata, outcome);
  }
  storeResult(state, command, outcome);
}

/** Creates a session, which takes over the byte handle `metadata`, and fills `outcome`. */
export function openSession(
  state: MachineState,
  principal: number,
  ttlMs: number,
  metadata: number,
  outcome: Outcome,
): number {
  const { sessions, now } = state;
  state.nextDraw();
  const id = state.draw(DrawPurpose.Session);
  const session = sessions.create(
    id[0] as number,
    id[1] as number,
    id[2] as number,
    id[3] as number,
  );
  const secret = state.draw(DrawPurpose.SessionSecret);
  sessions.secret0[session] = secret[0] as number;
  sessions.secret1[session] = secret[1] as number;
  sessions.secret2[session] = secret[2] as number;
  sessions.secret3[session] = secret[3] as number;
  state.sessionNumber += 1;
  sessions.number[session] = state.sessionNumber;
  sessions.principal[session] = principal;
  sessions.ttlMs[session] = ttlMs;
  sessions.renewedAt[session] = now;
  sessions.deadline[session] = now + ttlMs;
  sessions.metadata[session] = metadata;
  sessions.deadlines.push(session, now + ttlMs);
  state.countsOf(principal).sessions += 1;
  outcome.id0 = sessions.id0[session] as number;
  outcome.id1 = sessions.id1[session] as number;
  outcome.id2 = sessions.id2[session] as number;
  outcome.id3 = sessions.id3[session] as number;
  outcome.secret0 = sessions.secret0[session] as number;
  outcome.secret1 = sessions.secret1[session] as number;
  outcome.secret2 = sessions.secret2[session] as number;
  outcome.secret3 = sessions.secret3[session] as number;
  outcome.deadline = now + ttlMs;
  outcome.ttlMs = ttlMs;
  return session;
}

export function applySessionRenew(state: MachineState, command: Command, outcome: Outcome): void {
  enterSession(state, command);
  if (!isSessionLive(state)) {
    outcome.code = OutcomeCode.SessionExpired;
    return;
  }
  const session = state.currentSession;
  const { sessions, now } = state;
  const ttlMs = sessionTtl(state, command.ttlMs, sessions.ttlMs[session] as number);
  if (ttlMs === -1) {
    refuseField(outcome, OutcomeCode.BadRequest, 'ttl_ms');
    return;
  }
  if (!state.isDrained) expireLeasesOnce(state, session);
  if (refuseRevoked(state, session, command.principal, outcome)) return;
  sessions.digest.touch(session);
  if (command.partOffset >= 0 && !keepPart(state, session, command)) {
    refuseField(outcome, OutcomeCode.Limit, 'part');
    return;
  }
  sessions.ttlMs[session] = ttlMs;
  sessions.renewedAt[session] = now;
  const deadline = Math.max(sessions.deadline[session] as number, now + ttlMs);
  sessions.deadline[session] = deadline;
  sessions.deadlines.update(session, deadline);
  outcome.deadline = deadline;
  outcome.ttlMs = ttlMs;
}

/** Returns false, and changes nothing, if the session has too many parts. */
function keepPart({ sessions }: MachineState, session: number, command: Command): boolean {
  const { bytes, partOffset, partBytes } = command;
  const entry = bytes.subarray(partOffset, partOffset + partBytes);
  const parts = withPart(sessions.partsOf(session), entry);
  if (parts.length > STRING_BYTES_MAX) return false;
  sessions.setParts(session, parts);
  return true;
}

/** Ends overdue leases first, so that a session renewal cannot revive them. */
function expireLeasesOnce(state: MachineState, session: number): void {
  if (state.checkedSessions.has(session)) return;
  state.checkedSessions.add(session);
  state.jobs.before(endOverdueLeases(state, session));
}

function* endOverdueLeases(state: MachineState, session: number): Job {
  const { sessions, leases, now } = state;
  let lease = sessions.firstLease[session] as number;
  while (lease !== NONE) {
    const next = leases.nextInSession[lease] as number;
    if (leaseDeadline(state, lease) <= now) endOverdueLease(state, lease);
    yield;
    lease = next;
  }
}

export function applySessionClose(state: MachineState, command: Command, outcome: Outcome): void {
  enterSession(state, command);
  if (answerKnown(state, command, outcome, expireLockIfDue)) return;
  const session = state.currentSession;
  const { sessions } = state;
  if (isSessionLive(state)) state.jobs.after(closeSession(state, session, command.unfinished));
  else if (session !== NONE && sessions.state[session] === SessionState.Closed) {
    outcome.replay = true;
  } else {
    outcome.code = OutcomeCode.SessionExpired;
  }
  storeResult(state, command, outcome);
}

function* closeSession(state: MachineState, session: number, isUnfinished: boolean): Job {
  yield* endAll(state, session, OutcomeCode.Cancelled, LeaseEnd.SessionClosed, isUnfinished);
  endSession(state, session, SessionState.Closed);
}

/** Ends a live session that its owner has not closed, with its waits and leases. */
export function* expelSession(state: MachineState, session: number): Job {
  yield* endAll(state, session, OutcomeCode.SessionExpired, LeaseEnd.Forced);
  state.sessions.wasExpelled[session] = 1;
  endSession(state, session, SessionState.Expired);
}

/** Ends a session's waits with `waitCode`. The hand-over comes last, so it grants none of them. */
export function* endWaits(state: MachineState, session: number, waitCode: number): Job {
  const { sessions, waits } = state;
  let wait = sessions.firstWait[session] as number;
  while (wait !== NONE) {
    const next = waits.nextInSession[wait] as number;
    if (waitDeadline(state, wait) <= state.now) leaveOverdue(state, wait);
    else leaveQueue(state, wait, waitCode);
    yield;
    wait = next;
  }
  handOver(state);
  yield;
}

/** Ends a session's waits with `waitCode` and its leases with `cause`. Overdue ones expire. */
function* endAll(
  state: MachineState,
  session: number,
  waitCode: number,
  cause: number,
  isUnfinished = false,
): Job {
  const { sessions, leases } = state;
  yield* endWaits(state, session, waitCode);
  let lease = sessions.firstLease[session] as number;
  while (lease !== NONE) {
    const next = leases.nextInSession[lease] as number;
    if (leaseDeadline(state, lease) <= state.now) endOverdueLease(state, lease);
    else endLease(state, lease, cause, isUnfinished);
    yield;
    lease = next;
  }
}
