/**
 * Delays a refusal until a linearizable read has confirmed it. A follower may not yet have applied
 * the token or the grant that the caller has just been given.
 */

import { ErrorCode } from '../../schema/errors.js';
import { replyRefusal } from '../connections/replies.js';
import { PENDING_READS_MAX } from '../limits.js';
import { isServing, type ReplicaState } from '../state.js';
import type { PendingRead } from './pending-reads.js';

const RETRY_MS = 200;
/** Callers without credentials must leave room for the reads of others. */
const CONFIRMATIONS_MAX = PENDING_READS_MAX / 4;

export function needsConfirmation(state: ReplicaState): boolean {
  return state.access.directory.isUnsure || (state.raft.leaderId !== 0 && !isServing(state));
}

/** Returns true if the request will be handled again or was answered; false to refuse it now. */
export function tryConfirm(state: ReplicaState, read: PendingRead): boolean {
  if (read.isConfirming === true || !needsConfirmation(state)) return false;
  if (state.reads.count < CONFIRMATIONS_MAX)
    state.reads.gathered.push({ ...read, isConfirming: true });
  else replyRefusal(state, read.connection, read.correlation, ErrorCode.Overloaded, null, RETRY_MS);
  return true;
}
