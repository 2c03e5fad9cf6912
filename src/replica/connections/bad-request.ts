/**
 * Explains a BAD_REQUEST with a reason, and with a message that names the value and the range.
 *
 * It decodes the request a second time, and runs only for a request that is refused anyway. The
 * message and the reason are no part of the replicated result.
 */

import { textBytes } from '../../collections/byte-text.js';
import type { Command } from '../../core/locks/command.js';
import type { Outcome } from '../../core/locks/outcome.js';
import { badRequestReason } from '../../core/locks/queries/bad-request-reason.js';
import { commandRow } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { faultCode, faultField } from '../../schema/faults.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import { ErrorReason } from '../../schema/reasons.js';
import { rangeMessage } from '../../views/range-message.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { unpackValue } from '../../wire/msgpack/values.js';
import type { Connection } from './connection.js';
import type { ReplyContext } from './context.js';
import { replyOutcome, replyRefusal } from './replies.js';

/** The message for `field` of the operation in `bytes`; null when no range explains the refusal. */
function badRequestMessage(
  { machine }: ReplyContext,
  field: string,
  bytes: Uint8Array,
  start: number,
  end: number,
): string | null {
  const elements = unpackValue(bytes, start, end);
  if (!Array.isArray(elements)) return null;
  const row = typeof elements[0] === 'number' ? commandRow(elements[0]) : undefined;
  if (row === undefined) return null;
  const fields = [...HEAD_ROWS.slice(0, row.isLogged ? HEAD_ROWS.length : 1), ...row.fields];
  const position = fields.findIndex(({ name }) => name === field);
  const found = fields[position];
  return found ? rangeMessage(found, elements[position], machine.settings, machine.now) : null;
}

/** Replies to the frame reader's current request with the decoder's fault. */
export function replyFault(
  state: ReplyContext,
  connection: Connection,
  bytes: Uint8Array,
  fault: number,
): void {
  const { correlation, operationStart, operationEnd } = state.frame;
  const field = faultField(fault);
  const message = badRequestMessage(state, field, bytes, operationStart, operationEnd);
  const code = faultCode(fault);
  const reason = message !== null && code === ErrorCode.BadRequest ? ErrorReason.OutOfRange : null;
  replyRefusal(state, connection, correlation, code, message, -1, field, reason);
}

/** Sends a BAD_REQUEST of the lock machine, new or stored. */
export function replyBadRequest(
  state: ReplyContext & { readonly outcome: Outcome },
  connection: Connection,
  correlation: number,
  command: Command,
): void {
  const { machine, outcome } = state;
  const field = decodeText(outcome.blob);
  const range = badRequestMessage(state, field, command.bytes, command.start, command.end);
  const reason =
    outcome.reason ??
    badRequestReason(machine, command, field) ??
    (range === null ? null : ErrorReason.OutOfRange);
  const message = outcome.message === '' ? range : decodeText(textBytes(outcome.message));
  replyOutcome(state, connection, correlation, outcome, message, -1, reason);
}
