/**
 * The fast path of the lock machine. It grants a free lock to a new request of a live session, and
 * releases a lease for which nobody waits. It declines everything else, and never refuses a
 * request.
 *
 * Invariants:
 * - What it applies leaves the same state, outcome and event as the general path (commands/).
 * - When it declines, the general path gives the same result as if it had not been tried. Nodes may
 *   therefore differ in which path they take.
 * - It grants only a lock that has no holder (I1), no delay and no waiter (I7).
 *
 * The second rule is the hardest, because acknowledgements decide whether a sequence may enter its
 * session's window. For example, a session with a window of 2 has the results 1 and 2, and sends
 * sequence 4 with the acknowledgement 2. The fast path drops both results, and only then finds that
 * 4 is not the next sequence. It declines, and the general path applies the acknowledgement again.
 * That is harmless, because acknowledging is idempotent and is the general path's first step too.
 * Nothing else may change before the last check has passed.
 */
import { assert } from '../../../collections/assert.js';
import { CommandKind } from '../../../schema/commands.js';
import { LeaseEnd } from '../../../schema/events.js';
import type { Command } from '../command.js';
import { isUnlimitedWait } from '../commands/acquire-request.js';
import { ACK_RISE_AT_ONCE_MAX, applyAcknowledgements } from '../dedup/acknowledgements.js';
import { digestOrdinary } from '../dedup/parameters.js';
import { appendToSession, removeFromSession } from '../grants/lease-rules.js';
import type { MachineState } from '../machine-state.js';
import { SessionState } from '../tables/session-table.js';
import { NAME_ROW_BYTES } from '../tables/state-size.js';
import { NONE } from '../tables/table.js';
import type { CommandQueue } from './command-queue.js';
import { lookAhead, takeLeaseId } from './look-ahead.js';
import type { Run } from './run.js';

/** Applies commands of the queue while there are steps left. True if it has declined one. */
export function fillRun(state: MachineState, queue: CommandQueue, run: Run): boolean {
  const { jobs, events, shards, disabled, access } = state;
  if (!queue.isPrepared) lookAhead(state, queue);
  run.count = 0;
  run.firstRevision = state.revision + 1;
  run.firstPosition = events.position + 1;
  // While the sweep is behind, a session that looks live may be overdue.
  const isBlocked = !state.isDrained || state.grantsFrom !== 0;
  const hasRules = shards.isSharded || disabled.count > 0 || access.policyPrefixes.length > 0;
  let isDeclined = false;
  while (queue.next < queue.count && run.count < jobs.stepsLeft) {
    const command = queue.first;
    if (!command.isOrdinary) isDeclined = true;
    else if (command.kind === CommandKind.Release) isDeclined = !tryRelease(state, command, run);
    else if (isBlocked || (hasRules && isRestricted(state, command))) isDeclined = true;
    else isDeclined = !tryGrant(state, command, queue, run);
    if (isDeclined) break;
    queue.next += 1;
    run.count += 1;
  }
  assert(state.revision === run.firstRevision + run.count - 1, 'I2: a run skips no revision');
  events.position += run.count;
  jobs.stepsLeft -= run.count;
  return isDeclined;
}

/** Applies an ordinary acquire and fills the next row of `run`, or declines and returns false. */
function tryGrant(state: MachineState, command: Command, queue: CommandQueue, run: Run): boolean {
  const { locks, settings } = state;
  const nameHash = queue.nameHashes[queue.next] as number;
  const known = locks.findHashed(nameHash, command.bytes, command.nameOffset, command.nameBytes);
  if (known !== NONE && !locks.isIdleAt(known)) return false;
  const ttlMs = command.ttlMs === -1 ? settings.leaseTtlMsDefault : command.ttlMs;
  if (ttlMs < settings.leaseTtlMsLeast || ttlMs > settings.leaseTtlMsGreatest) return false;
  if (command.waitMs > settings.waitMsGreatest && !isUnlimitedWait(state, command)) return false;
  const counts = state.usage.of(command.principal);
  if (counts.leases + counts.waits >= settings.leasesPerPrincipalMax) return false;
  const session = enterNextSequence(state, command);
  if (session === NONE) return false;

  const lock = takeLock(state, command, known);
  const lease = addLease(state, queue, session, ttlMs, run);
  const bytes = NAME_ROW_BYTES + command.nameBytes;
  state.leases.charged[lease] = bytes;
  counts.claimBytes += bytes;
  counts.leases += 1;
  state.leases.lock[lease] = lock;
  locks.holder[lock] = lease;
  addEvent(state, command, lock, run);
  storeGrant(state, command, session, run);
  return true;
}

/** True if another shard owns the name, or a policy or a Disable rule covers it. */
function isRestricted({ shards, access, disabled }: MachineState, command: Command): boolean {
  const { bytes, nameOffset, nameBytes } = command;
  if (shards.isSharded && !shards.owns(bytes, nameOffset, nameBytes)) return true;
  if (disabled.covering(bytes, nameOffset, nameBytes) !== undefined) return true;
  return access.policyOf(bytes, nameOffset, nameBytes) !== undefined;
}

/**
 * Applies the command's acknowledgements. Returns its session if that is live and the caller's own,
 * and the sequence is the next one and fits the window (I6). Otherwise it returns NONE.
 */
function enterNextSequence(state: MachineState, command: Command): number {
  const { sessions } = state;
  const { session0, session1, session2, session3, sequence } = command;
  const session = sessions.find(session0, session1, session2, session3);
  if (session === NONE || sessions.state[session] !== SessionState.Live) return NONE;
  if (sessions.principal[session] !== command.principal) return NONE;
  const rise = command.cumulativeAck - (sessions.cumulativeAck[session] as number);
  if (rise > 0 || command.acknowledgedCount > 0) {
    // A greater rise needs a job, which may pause.
    if (rise > ACK_RISE_AT_ONCE_MAX || !applyAcknowledgements(state, session, command)) return NONE;
  }
  const floor = sessions.floor[session] as number;
  if (sequence !== floor + 1 || (sessions.highest[session] as number) > floor) return NONE;
  return (sessions.finals[session] as number) < state.settings.sessionWindow ? session : NONE;
}

function takeLock({ locks }: MachineState, command: Command, lock: number): number {
  if (lock === NONE) return locks.create(command.bytes, command.nameOffset, command.nameBytes);
  assert(locks.holder[lock] === NONE, 'I1: the fast path grants a lock without a holder');
  assert(locks.firstDelay[lock] === 0, 'I1: the fast path grants a lock without a delay');
  assert(locks.firstWait(lock) === NONE, 'I7: the fast path grants a lock without a waiter');
  locks.leaveIdle(lock);
  return lock;
}

/** Creates a lease whose token is the next revision, in its table and in the next row of `run`. */
function addLease(
  state: MachineState,
  queue: CommandQueue,
  session: number,
  ttlMs: number,
  run: Run,
): number {
  const { leases, now } = state;
  const { leaseIds, count: row } = run;
  const deadline = Math.min(state.sessions.deadline[session] as number, now + ttlMs);
  assert(deadline > now, 'I8: the fast path grants to a session that is not overdue');
  const at = takeLeaseId(state, queue);
  const ids = queue.leaseIds;
  const id0 = ids[at] as number;
  const id1 = ids[at + 1] as number;
  const id2 = ids[at + 2] as number;
  const id3 = ids[at + 3] as number;
  leaseIds[4 * row] = id0;
  leaseIds[4 * row + 1] = id1;
  leaseIds[4 * row + 2] = id2;
  leaseIds[4 * row + 3] = id3;
  const lease = leases.create(id0, id1, id2, id3);
  leases.session[lease] = session;
  leases.principal[lease] = queue.first.principal;
  leases.grantedAt[lease] = now;
  leases.token[lease] = run.tokens[row] = state.revision + 1;
  leases.ttlMs[lease] = run.ttlsMs[row] = ttlMs;
  run.deadlines[row] = deadline;
  leases.deadlines.push(lease, deadline);
  appendToSession(state, lease, session);
  return lease;
}

/** Stores the grant as the final result of the session's next sequence. */
function storeGrant(state: MachineState, command: Command, session: number, run: Run): void {
  const { sessions, results } = state;
  digestOrdinary(state.hash, command);
  results.createGrant(session, command, state.hash, run, state.now);
  sessions.digest.touch(session);
  sessions.floor[session] = command.sequence;
  sessions.finals[session] = (sessions.finals[session] as number) + 1;
}

/** Applies an ordinary release and fills the next row of `run`, or declines and returns false. */
function tryRelease(state: MachineState, command: Command, run: Run): boolean {
  const { locks, leases } = state;
  const { lease0, lease1, lease2, lease3, principal } = command;
  const lease = leases.find(lease0, lease1, lease2, lease3);
  if (lease === NONE || leases.flags[lease] !== 0) return false;
  const lock = leases.lock[lease] as number;
  if (locks.firstWait(lock) !== NONE) return false;
  if (leases.principal[lease] !== principal) return false;
  // The wheel has a lower bound of the deadline.
  if (leases.deadlines.deadlineOf(lease) <= state.now) return false;

  assert(locks.holder[lock] === lease, 'I4: the fast path ends the current lease of a lock');
  locks.holder[lock] = NONE;
  run.tokens[run.count] = leases.token[lease] as number;
  addEvent(state, command, lock, run);
  state.ended.add(lease0, lease1, lease2, lease3, principal, LeaseEnd.Released, state.revision);
  removeFromSession(state, lease);
  const counts = state.usage.of(principal);
  counts.claimBytes -= leases.charged[lease] as number;
  counts.leases -= 1;
  leases.removeFound(lease);
  locks.becomeIdle(lock);
  return true;
}

/** Takes the next revision, which becomes the lock's last one. */
function addEvent(state: MachineState, command: Command, lock: number, run: Run): void {
  const { locks } = state;
  const row = run.count;
  const revision = state.revision + 1;
  assert(revision > (locks.lastRevision[lock] as number), 'I2: revisions of a lock rise');
  locks.lastRevision[lock] = state.revision = revision;
  locks.digest.touch(lock);
  run.kinds[row] = command.kind;
  run.principals[row] = command.principal;
  run.names[row] = locks.name[lock] as number;
}
