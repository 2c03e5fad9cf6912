/**
 * Tells which client each session is attached to. Client names are not replicated, so only the
 * node that has the connection, normally the leader, knows them.
 */
import { OutcomeCode } from '../../schema/errors.js';
import { encodeFields } from '../../wire/client/reply.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import type { ReadContext } from './context.js';

const ID = /^[0-9a-f]{32}$/i;
const WORD_DIGITS = 8;

export function answerClients(state: ReadContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  const ids = query.sessionIds.length === 0 ? [] : decodeText(query.sessionIds).split(',');
  if (!ids.every((id) => ID.test(id))) {
    const message = 'session_ids must be ids of 32 hexadecimal digits, separated by commas';
    const code = OutcomeCode.BadRequest;
    replyRefusal(state, connection, correlation, code, message, -1, 'session_ids');
    return;
  }
  const answer = { clients: ids.flatMap((id) => clientOf(state, id)), node: state.options.nodeId };
  encodeFields(connection.beginItem(), correlation, OutcomeCode.Ok, state.machine.now, [answer]);
  finishReply(state, connection);
}

/** Empty for a session that is unknown or not attached. */
function clientOf({ machine, attachments }: ReadContext, id: string): PackValue[] {
  const word = (at: number): number =>
    Number.parseInt(id.slice(at * WORD_DIGITS, (at + 1) * WORD_DIGITS), 16) | 0;
  const slot = machine.sessionSlot(word(0), word(1), word(2), word(3));
  const attached = slot < 0 ? null : attachments.connectionOf(slot, machine.sessionNumberAt(slot));
  if (attached === null) return [];
  // The connection on which a member forwards HTTP requests says nothing about their sender.
  const isForwarded = attached.origin.isMember;
  const name = isForwarded ? '' : decodeText(attached.clientName);
  const address = isForwarded ? 'http' : attached.remoteAddress;
  return [{ session_id: id.toLowerCase(), client_name: name || null, address }];
}
