/**
 * Holds back the grants of a restored cluster until it may serve.
 *
 * Invariants:
 * - While a part of the old cluster calls, no acquire is admitted, and the grace period is neither
 *   shortened nor running. So no waiter is granted at its end either.
 * - After the last call of an old node or shard, the whole wait begins again. From level 13 that is
 *   in the log, so it survives a restart and a change of leader.
 * - No name is given to another shard during that wait, because that one would grant it.
 * - A shortened wait settles only the calls that the leader knew of when it admitted the request.
 * - From level 13, the revision counter jumps once more before the first grant (I2). Old nodes may
 *   have had an election, and so a jump, after this cluster's own.
 */
import { restoreOf } from '../../core/locks/access/restore-mark.js';
import { FEATURE_LEVEL_RESTART_GRACE } from '../../core/locks/grace-length.js';
import { Role } from '../../core/raft/effects.js';
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { CALLER_TEXTS, Caller, CLOSED_TEXT } from '../../views/restore-status.js';
import { FEATURE_LEVEL_JUMP } from '../../wire/disk/entry.js';
import { isServing } from '../base/context.js';
import { proposeLevel } from '../batches/batching.js';
import type { Connection } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import { clockFloor } from '../members/leader-floor.js';
import { isDecided } from '../quotas/operation-quotas.js';
import type { AdmissionContext } from './context.js';

/** The retry hint is long, because these refusals last until an operator acts. */
const RETRY_MS = 1_000;
const WAIT_TEXT =
  'old nodes have run after the restore, so the grace period has begun again; see holdfast status';
const SHORTENING_TEXT = 'an earlier request to shorten the grace period is not decided yet';
/** The counter jumps this long before the grace period ends, when waiters are granted. */
const JUMP_AHEAD_MS = 2_000;

function isHeldBack({ access, predecessor }: AdmissionContext): boolean {
  const isContested = predecessor.caller !== Caller.None || predecessor.waitMsLeft > 0;
  return isContested || access.identities.firstTrusted > 0;
}

/** False if `refuseAfterRestore` would do nothing. */
export function isAfterRestore(state: AdmissionContext): boolean {
  const { owesJump, detachedCalls } = state.predecessor;
  return owesJump || !detachedCalls.isEmpty || isHeldBack(state);
}

function jump(state: AdmissionContext): void {
  const { loggedLevel } = state;
  if (loggedLevel >= FEATURE_LEVEL_JUMP) proposeLevel(state, loggedLevel, clockFloor(state).floor);
}

/** True from the admission of a request to shorten the grace period until it is applied. */
function isShortening({ predecessor, appliedIndex, raft, open }: AdmissionContext): boolean {
  return appliedIndex < Math.min(predecessor.shortenIndex, raft.lastIndex + Math.sign(open.count));
}

/** Checks if the log covers old nodes' calls. Only a leader with no shortening pending can tell. */
function reviewLog(state: AdmissionContext): void {
  const { predecessor, clusterClock, machine } = state;
  if (machine.featureLevel < FEATURE_LEVEL_RESTART_GRACE) return;
  const isSure = isServing(state) && !isShortening(state);
  const ageMs = Math.max(0, clusterClock.nowMs - machine.now);
  predecessor.reviewLog(isSure ? ageMs : Number.POSITIVE_INFINITY);
}

function reviewDetachedCalls(state: AdmissionContext): void {
  const { predecessor, raft } = state;
  const isIdle = state.appliedIndex === raft.lastIndex && state.open.count === 0;
  predecessor.reviewDetachedCalls(raft.term, isIdle && isServing(state));
}

/** Logs a restart of the grace period. Cluster time is paused during calls, so few are needed. */
function logOldCall(state: AdmissionContext): void {
  const { predecessor, loggedLevel, raft, machine } = state;
  if (!isServing(state)) predecessor.restartIndex = 0;
  else if (machine.appliedIndex >= predecessor.restartIndex) {
    proposeLevel(state, loggedLevel, Math.max(1, clockFloor(state).floor), true);
    predecessor.restartIndex = raft.lastIndex;
  }
}

/** Pauses cluster time, logs old nodes' calls and makes the final jump. Call it on each tick. */
export function followRestore(state: AdmissionContext): void {
  const { machine, predecessor, clusterClock, raft } = state;
  reviewDetachedCalls(state);
  reviewLog(state);
  const leftMs = machine.grantsFrom - machine.now;
  const isTooShort = predecessor.caller !== Caller.None || leftMs < predecessor.waitMsLeft;
  // Pause for an unlogged call too: a new leader may not have applied a logged shortening yet.
  clusterClock.isStopped = leftMs > 0 && (isTooShort || predecessor.isCallUnlogged);
  if (predecessor.isCallUnlogged) logOldCall(state);
  const isInGrace = leftMs > JUMP_AHEAD_MS;
  if (isInGrace || isHeldBack(state)) predecessor.owesJump = restoreOf(machine) !== undefined;
  else if (predecessor.owesJump) {
    if (isServing(state)) jump(state);
    // A follower owes no jump, because it makes one when it is elected.
    predecessor.owesJump = !isServing(state) && raft.role === Role.Leader;
  }
}

/**
 * Refuses an acquire, a ShortenGrace or a ShardGive while grants are held back, and then returns
 * true. A retry that has a stored result passes, unless a shortening is pending. It may close the
 * open batch.
 */
export function refuseAfterRestore(
  state: AdmissionContext,
  connection: Connection,
  correlation: number,
): boolean {
  const { command, predecessor, access, machine } = state;
  const isAcquire = command.kind === CommandKind.Acquire;
  // The rejoin may have been applied since the last tick.
  reviewDetachedCalls(state);
  if (command.kind === CommandKind.ShardGive && predecessor.waitMsLeft > 0) {
    if (isDecided(state, command)) return false;
    replyRefusal(state, connection, correlation, ErrorCode.Conflict, WAIT_TEXT);
    return true;
  }
  if (!isAcquire && command.kind !== CommandKind.ShortenGrace) return false;
  if (!isAcquire && isShortening(state)) {
    // This may be a retry of the pending request, and must not settle calls that came after that.
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, SHORTENING_TEXT, RETRY_MS);
    return true;
  }
  reviewLog(state);
  const closed = isAcquire && access.identities.firstTrusted > 0 ? CLOSED_TEXT : '';
  const waiting = isAcquire && predecessor.waitMsLeft > 0 ? WAIT_TEXT : '';
  const text = CALLER_TEXTS[predecessor.caller] || closed || waiting;
  if (text === '' || isDecided(state, command)) {
    const shortens = !isAcquire && !isDecided(state, command);
    if (shortens) predecessor.shortenWait(command.graceMs);
    if (!isAcquire && machine.grantsFrom > 0) jump(state);
    else followRestore(state);
    if (shortens) {
      predecessor.shortenIndex = state.raft.lastIndex + 1;
      // The shortening undoes any earlier restart entry, so a later call needs a new one.
      predecessor.restartIndex = 0;
    }
    return false;
  }
  if (isAcquire) replyRefusal(state, connection, correlation, ErrorCode.Overloaded, text, RETRY_MS);
  else replyRefusal(state, connection, correlation, ErrorCode.Conflict, text);
  return true;
}
