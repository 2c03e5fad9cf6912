/**
 * What follows when a principal loses the verb `lock` on a name: its waits end, and a session that
 * holds the name is neither renewed nor taken over. Leases keep their promised deadlines, because a
 * client takes any answered renewal of a session as an extension of all its leases.
 *
 * Admission cannot decide this, since the names are in the state and not in the request.
 *
 * Invariant: from level 13, a lease of a named principal is prolonged only by that principal, and
 * only while it may lock the names. That includes a lease in a session of principal 1, which
 * every caller may use.
 */

import { startsWithText } from '../../../collections/byte-text.js';
import { DeadlineHeap } from '../../../collections/deadline-heap.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { FEATURE_LEVEL_ISOLATION } from '../../../schema/primitives.js';
import type { SessionCheck } from '../access/lock-rights.js';
import { type Command, PRINCIPAL_BUILT_IN } from '../command.js';
import type { Job } from '../jobs.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import type { ClaimTable } from '../tables/claim-table.js';
import { NONE } from '../tables/table.js';
import { leaseDeadline, waitDeadline } from './deadlines.js';
import { handOver } from './hand-over.js';
import { leaveOverdue, leaveQueue } from './queue-rules.js';

const FEATURE_LEVEL_OWN_LEASES = 13;
const ALL_NAMES: readonly string[] = [''];

function isEnforced({ access, featureLevel }: MachineState): boolean {
  return access.cluster.isAuthEnabled && featureLevel >= FEATURE_LEVEL_ISOLATION;
}

/** Null if every name is allowed. What was granted without authentication stays usable. */
function prefixesOf(state: MachineState, principal: number): readonly string[] | null {
  if (!isEnforced(state) || principal <= PRINCIPAL_BUILT_IN) return null;
  const prefixes = state.lockRights.prefixesOf(state.access, principal);
  return prefixes[0] === '' ? null : prefixes;
}

function isRevoked(
  { store, locks, jobs }: MachineState,
  claims: ClaimTable,
  primary: number,
  prefixes: readonly string[],
): boolean {
  const slots = claims.locksOf(primary);
  jobs.stepsLeft -= (slots.length * prefixes.length) >> 4;
  return slots.some((lock) => {
    const name = locks.name[lock] as number;
    const [page, offset, length] = [store.pageOf(name), store.offsetOf(name), store.lengthOf(name)];
    return !prefixes.some((prefix) => startsWithText(page, offset, length, prefix));
  });
}

/** False for an acquire that was admitted just before its principal lost one of its names. */
export function mayStillLock(state: MachineState, command: Command): boolean {
  const prefixes = prefixesOf(state, command.principal);
  for (let at = 0; prefixes !== null && at < command.nameCount; at += 1) {
    const [offset, length] = [command.nameOffsetAt(at), command.nameBytesAt(at)];
    if (!prefixes.some((each) => startsWithText(command.bytes, offset, length, each))) return false;
  }
  return true;
}

/** Ends the waits for revoked names, in the order of their tickets. */
export function* endRevokedWaits(state: MachineState): Job {
  const { waits } = state;
  if (!isEnforced(state) || waits.count === 0) return;
  const revoked = new DeadlineHeap();
  for (let wait = 0; wait <= waits.slots.highest; wait += 1) {
    yield;
    if (!waits.isLive(wait) || waits.isSetEntry(wait)) continue;
    const prefixes = prefixesOf(state, waits.principal[wait] as number);
    if (prefixes === null || !isRevoked(state, waits, wait, prefixes)) continue;
    revoked.push(wait, waits.place[wait] as number, 0);
  }
  while (revoked.count > 0) {
    const wait = revoked.top();
    revoked.remove(wait);
    if (waitDeadline(state, wait) <= state.now) leaveOverdue(state, wait);
    else leaveQueue(state, wait, OutcomeCode.Forbidden);
    yield;
  }
  handOver(state);
}

function isRevokedLease(state: MachineState, lease: number, check: SessionCheck): boolean {
  if (leaseDeadline(state, lease) <= state.now) return false;
  if (check.caller !== NONE) {
    const owner = state.leases.principal[lease] as number;
    if (owner === PRINCIPAL_BUILT_IN) return false;
    if (owner !== check.caller) return true;
  }
  return isRevoked(state, state.leases, lease, check.prefixes);
}

/** A session lists its leases in the order of their tokens, so only the newest need a visit. */
function* searchSession(state: MachineState, session: number, check: SessionCheck): Job {
  const { leases, sessions } = state;
  let lease = sessions.lastLease[session] as number;
  while (lease !== NONE && (leases.token[lease] as number) > check.revision) {
    if (isRevokedLease(state, lease, check)) {
      check.revoked = lease;
      return;
    }
    lease = leases.previousInSession[lease] as number;
    yield;
  }
  check.revision = state.revision;
}

function keptCheck(
  state: MachineState,
  session: number,
  caller: number,
  prefixes: readonly string[],
): SessionCheck {
  const sessionNumber = state.sessions.number[session] as number;
  const known = state.lockRights.sessions.get(session);
  const isOwn = known?.sessionNumber === sessionNumber && known.caller === caller;
  if (isOwn && known.prefixes === prefixes) return known;
  const isSame = isOwn && known.prefixes.every((prefix, at) => prefix === prefixes[at]);
  const revision = isSame ? known.revision : 0;
  const check = { sessionNumber, caller, prefixes, revision, revoked: NONE };
  state.lockRights.sessions.set(session, check);
  return check;
}

/** Null if the caller may prolong whatever the session holds. */
function checkOf(state: MachineState, session: number, caller: number): SessionCheck | null {
  const owner = state.sessions.principal[session] as number;
  if (owner !== PRINCIPAL_BUILT_IN) {
    const prefixes = prefixesOf(state, owner);
    return prefixes && keptCheck(state, session, NONE, prefixes);
  }
  if (!isEnforced(state) || state.featureLevel < FEATURE_LEVEL_OWN_LEASES) return null;
  return keptCheck(state, session, caller, prefixesOf(state, caller) ?? ALL_NAMES);
}

/** Fills `outcome` with FORBIDDEN and returns true if the caller may not prolong a live session. */
export function refuseRevoked(
  state: MachineState,
  session: number,
  caller: number,
  outcome: Outcome,
): boolean {
  const { leases } = state;
  const check = checkOf(state, session, caller);
  if (check === null) return false;
  const { revoked } = check;
  const isHeld =
    leases.isLive(revoked) && !leases.isSetEntry(revoked) && leases.session[revoked] === session;
  if (!isHeld || !isRevokedLease(state, revoked, check)) {
    check.revoked = NONE;
    if (check.revision < state.revision) state.jobs.before(searchSession(state, session, check));
    if (check.revoked === NONE) return false;
  }
  outcome.code = OutcomeCode.Forbidden;
  outcome.message =
    check.caller === NONE
      ? 'the session holds a lock on which its principal has lost the verb lock'
      : 'the session holds a lock of another principal, or of one that has lost the verb lock';
  return true;
}
