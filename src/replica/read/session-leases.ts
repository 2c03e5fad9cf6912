/** Answers the query for a session's leases. They include lease ids, so it needs the secret. */
import { OutcomeCode } from '../../schema/errors.js';
import { HOLDER_ROW } from '../../schema/rows/lock-rows.js';
import { encodeFields } from '../../wire/client/reply.js';
import { idOf, packRow } from '../../wire/client/rows.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import type { ReadContext } from './context.js';
import { provenSession } from './own-session.js';

export function answerSessionLeases(state: ReadContext, read: PendingRead): void {
  const { machine } = state;
  const { connection, correlation, query } = read;
  const session = provenSession(state, read);
  if (session?.isLive !== true) {
    replyRefusal(state, connection, correlation, OutcomeCode.SessionExpired);
    return;
  }
  const { leases, nextToken, visits } = machine.listOwnLeases(session.slot, query.afterToken);
  state.reads.rowsScanned = visits;
  const rows = leases.map(({ id, names, ttlMs, holder }) => {
    return [idOf(...id), names.map((name) => decodeText(name)), ttlMs, packRow(HOLDER_ROW, holder)];
  });
  const parts = machine.sessionPartsAt(session.slot);
  const fields = [rows, nextToken, ...(parts.length === 0 ? [] : [parts])];
  encodeFields(connection.beginItem(), correlation, OutcomeCode.Ok, machine.now, fields);
  finishReply(state, connection);
}
