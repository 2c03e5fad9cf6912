/**
 * Delays a refusal until a linearizable read has confirmed it. A follower may not yet have applied
 * the token or the grant that the caller has just been given.
 */

import { ErrorCode } from '../../schema/errors.js';
import { needsConfirmation } from '../access/review.js';
import type { PendingRead } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import { PENDING_READS_MAX } from '../limits.js';
import type { ReadContext } from './context.js';

const RETRY_MS = 200;
/** Callers without credentials must leave room for the reads of others. */
const CONFIRMATIONS_MAX = PENDING_READS_MAX / 4;

/** Returns true if the request will be handled again or was answered; false to refuse it now. */
export function tryConfirm(state: ReadContext, read: PendingRead): boolean {
  if (read.isConfirming === true || !needsConfirmation(state)) return false;
  if (state.reads.count < CONFIRMATIONS_MAX)
    state.reads.gathered.push({ ...read, isConfirming: true });
  else replyRefusal(state, read.connection, read.correlation, ErrorCode.Overloaded, null, RETRY_MS);
  return true;
}
