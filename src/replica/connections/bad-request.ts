/**
 * Finds the refused value in a request, so that its BAD_REQUEST can name the value and the range.
 *
 * It decodes the request a second time, and runs only for a request that is refused anyway. The
 * message is no part of the replicated result.
 */
import { commandRow } from '../../schema/commands.js';
import { faultCode, faultField } from '../../schema/faults.js';
import { HEAD_ROWS } from '../../schema/fields.js';
import { rangeMessage } from '../../views/range-message.js';
import { unpackValue } from '../../wire/msgpack/values.js';
import type { Connection } from './connection.js';
import type { ReplyContext } from './context.js';
import { replyRefusal } from './replies.js';

/** The message for `field` of the operation in `bytes`; null when no range explains the refusal. */
export function badRequestMessage(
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
  replyRefusal(state, connection, correlation, faultCode(fault), message, -1, field);
}
