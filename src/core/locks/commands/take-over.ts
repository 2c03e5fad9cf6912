/**
 * Moves a session's leases to a new session. The old one ends, so that nothing its process has sent
 * or will send can renew, release or add a lease.
 */

import { OutcomeCode } from '../../../schema/errors.js';
import type { Command } from '../command.js';
import { answerKnown } from '../dedup/requests.js';
import { storeResult } from '../dedup/storing.js';
import { leaseDeadline } from '../grants/deadlines.js';
import { endOverdueLease, expireLockIfDue } from '../grants/hand-over.js';
import { moveLease } from '../grants/lease-rules.js';
import { refuseRevoked } from '../grants/revoked-names.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { isSecretOf } from '../queries/sessions.js';
import { SessionState } from '../tables/session-table.js';
import { NONE } from '../tables/table.js';
import { endSession, endWaits, enterSession, isSessionLive, openSession } from './sessions.js';

export function applyTakeOver(state: MachineState, command: Command, outcome: Outcome): void {
  enterSession(state, command);
  if (answerKnown(state, command, outcome, expireLockIfDue)) return;
  const { sessions, store, currentSession: old } = state;
  const { secret0, secret1, secret2, secret3 } = command;
  if (!isSessionLive(state)) outcome.code = OutcomeCode.SessionExpired;
  else if (!isSecretOf(state, old, [secret0, secret1, secret2, secret3])) {
    outcome.code = OutcomeCode.Forbidden;
  } else if (!refuseRevoked(state, old, command.principal, outcome)) {
    const kept = sessions.metadata[old] as number;
    const metadata = kept === 0 ? 0 : state.keep(store.copyOf(kept), 0, store.lengthOf(kept));
    const [principal, ttlMs] = [sessions.principal[old] as number, sessions.ttlMs[old] as number];
    const session = openSession(state, principal, ttlMs, metadata, outcome);
    sessions.setParts(session, sessions.partsOf(old));
    state.jobs.after(moveAll(state, old, session));
  }
  storeResult(state, command, outcome);
}

function* moveAll(state: MachineState, old: number, session: number): Job {
  const { sessions } = state;
  yield* endWaits(state, old, OutcomeCode.SessionExpired);
  while (sessions.firstLease[old] !== NONE) {
    const lease = sessions.firstLease[old] as number;
    if (leaseDeadline(state, lease) <= state.now) endOverdueLease(state, lease);
    else moveLease(state, lease, session);
    yield;
  }
  endSession(state, old, SessionState.Expired);
}
