/** Rejects the commands that a restored cluster must not log yet. */
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { CALLER_TEXTS, Caller, CLOSED_TEXT } from '../../views/restore-status.js';
import type { Connection } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import { isDecided } from '../quotas/operation-quotas.js';
import type { ReadContext } from '../read/context.js';

/** An operator has to act, so an earlier retry is pointless. */
const RETRY_MS = 1_000;

/** False if `refuseAfterRestore` would refuse nothing. */
export function mayRefuseAfterRestore({ access, predecessor }: ReadContext): boolean {
  return access.identities.firstTrusted > 0 || predecessor.caller !== Caller.None;
}

/** Replies and returns true if the command may not be logged. A decided retry always may. */
export function refuseAfterRestore(
  state: ReadContext,
  connection: Connection,
  correlation: number,
): boolean {
  const { command, predecessor, access } = state;
  const isAcquire = command.kind === CommandKind.Acquire;
  if (!isAcquire && command.kind !== CommandKind.ShortenGrace) return false;
  const closed = isAcquire && access.identities.firstTrusted > 0 ? CLOSED_TEXT : '';
  const text = CALLER_TEXTS[predecessor.caller] || closed;
  if (text === '' || isDecided(state, command)) return false;
  if (isAcquire) replyRefusal(state, connection, correlation, ErrorCode.Overloaded, text, RETRY_MS);
  else replyRefusal(state, connection, correlation, ErrorCode.Conflict, text);
  return true;
}
