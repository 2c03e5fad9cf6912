/** Begins and ends watches. A watch covers only the names that its principal may watch. */

import { ErrorCode, OutcomeCode } from '../../schema/errors.js';
import { encodePong } from '../../wire/client/query-reply.js';
import { encodeRefusal } from '../../wire/client/reply.js';
import { encodeEvents } from '../../wire/client/watch.js';
import { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { finishReply, markDirty, onAnswered, replyRefusal } from '../connections/replies.js';
import { ALL_RIGHTS, type Rights } from '../connections/rights.js';
import { refuseForeignName, refuseForeignPrefixes } from '../connections/shard-replies.js';
import { CONNECTION_WATCHES_MAX, WATCHES_MAX } from '../limits.js';
import { fullOfWatches, RETRY_LIMIT_MS, replyLimit } from '../quotas/node-quotas.js';
import type { WatchContext } from './context.js';
import { lastMoveOf, MOVED } from './moved-watches.js';
import { sendCompacted } from './watch-delivery.js';
import { oldestWatched } from './watch-history.js';

const NO_ROWS = new OutBuffer();

/** Begins a watch that is authorized for at least a part of its prefix, or refuses it. */
export function admitWatch(state: WatchContext, read: PendingRead, rights: Rights): void {
  const { connection, correlation, query } = read;
  const { watches, events, machine } = state;
  const isFull = watches.countOf(connection) >= CONNECTION_WATCHES_MAX;
  if (isFull || watches.count >= WATCHES_MAX) {
    replyRefusal(
      state,
      connection,
      correlation,
      OutcomeCode.Limit,
      null,
      RETRY_LIMIT_MS,
      'watches',
    );
    return;
  }
  const account = fullOfWatches(state, connection);
  if (account !== null) {
    replyLimit(state, connection, correlation, { field: 'watches', key: account });
    return;
  }
  const from = query.revision < 0 ? events.next : query.revision;
  const { isPrefix } = query;
  const names = query.isPrefix ? rights.within('watch', query.name) : [query.name];
  if (isPrefix && refuseForeignPrefixes(state, read, names)) return;
  if (!isPrefix && refuseForeignName(state, read, query.name)) return;
  const movedAt = lastMoveOf(state, { names, isPrefix });
  if (from < oldestWatched(state) || from <= movedAt) {
    sendCompacted(state, connection, correlation, from <= movedAt ? MOVED : null, movedAt);
    onAnswered(state, connection);
    return;
  }
  const watch = watches.add(connection, correlation, names, query.isPrefix, from);
  watch.isTakingSnapshot = query.snapshot;
  watch.isPartial = query.partial;
  watch.sentUs = state.nowUs;
  encodeEvents(connection.beginItem(), correlation, machine.now, NO_ROWS, 0, from - 1);
  finishReply(state, connection);
  state.options.turn.soon();
}

/** Ends a watch; ending one that is not there is fine. */
export function admitUnwatch(state: WatchContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  state.watches.remove(connection, query.correlation);
  encodePong(connection.beginItem(), correlation, state.machine.now);
  finishReply(state, connection);
}

/** Ends the watches that cover a name which the connection's principal may no longer watch. */
export function endForbiddenWatches(state: WatchContext, connection: Connection): void {
  const { rights, kind } = connection.identity;
  if (rights === ALL_RIGHTS || state.watches.countOf(connection) === 0) return;
  for (const { topic, correlation } of state.watches.of(connection)) {
    if (topic.names.every((name) => rights.allows('watch', name))) continue;
    state.watches.remove(connection, correlation);
    const code = kind === 'named' ? ErrorCode.Forbidden : ErrorCode.Unauthenticated;
    const message = 'the caller may no longer watch all of these names';
    encodeRefusal(connection.beginItem(), correlation, code, message);
    connection.endItem();
    markDirty(state, connection);
  }
}
