/**
 * Answers one page of the inventory: the cluster's sessions and waits, or this node's connections
 * and watches. Rows with a name that the caller may not read are left out. No state is kept
 * between pages.
 */

import type { Page } from '../../core/locks/queries/inventory.js';
import { OutcomeCode } from '../../schema/errors.js';
import type { Reading } from '../../schema/rows/define.js';
import { type CALLER, INVENTORY_ROWS } from '../../schema/rows/inventory-rows.js';
import {
  cursorText,
  INVENTORY_KINDS,
  type InventoryKind,
  type InventoryQuery,
} from '../../wire/client/inventory.js';
import { encodeFields } from '../../wire/client/reply.js';
import { packRow } from '../../wire/client/rows.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { rightsOf } from '../access/authorize.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import type { Rights } from '../connections/rights.js';
import { LIST_VISIT_BYTES, LIST_VISITS_MAX } from '../limits.js';
import type { ReadContext } from './context.js';

/** Returns the page's cost against the turn's byte budget. */
export function answerInventory(
  state: ReadContext,
  { connection, correlation }: PendingRead,
  query: InventoryQuery,
): number {
  const scope = scopeOf(state, query.kind);
  if (query.cursor !== null && query.cursor.scope !== scope) {
    const message =
      'list again from the beginning: the cursor is from another list or node, or stale';
    replyRefusal(state, connection, correlation, OutcomeCode.Conflict, message);
    return 0;
  }
  const { machine, options, appliedIndex } = state;
  const { rows, next, visits } = readPage(state, query, rightsOf(state, connection));
  state.reads.rowsScanned = visits;
  const cursor = next === null ? null : cursorText({ scope, position: next });
  if (next !== null && isOfSlots(query.kind)) state.shrinker.pauseForListing(state.nowUs);
  const fields = [rows, cursor, options.nodeId, machine.revision, appliedIndex];
  const before = connection.out.length;
  encodeFields(connection.beginItem(), correlation, OutcomeCode.Ok, machine.now, fields);
  finishReply(state, connection);
  return connection.out.length - before + visits * LIST_VISIT_BYTES;
}

/**
 * A cursor holds a slot or a number that is valid only in this process, until the next snapshot
 * install or the next move of a row. Used outside that scope it would silently skip rows.
 */
function scopeOf({ options, counters, machine }: ReadContext, kind: InventoryKind): string {
  const { nodeId, seed } = options;
  const scope = `${INVENTORY_KINDS[kind]}-${nodeId}-${seed}-${counters.snapshots_installed}`;
  const moves = isOfSlots(kind) ? machine.movesOf(kind) : 0;
  return moves === 0 ? scope : `${scope}-${moves}`;
}

function isOfSlots(kind: InventoryKind): kind is 'sessions' | 'waits' {
  return kind === 'sessions' || kind === 'waits';
}

function readPage(
  state: ReadContext,
  { kind, cursor, limit }: InventoryQuery,
  rights: Rights,
): Page<PackValue> {
  const { machine, watches } = state;
  const from = cursor?.position ?? 0;
  const bounds = { from, limit, visitsMax: LIST_VISITS_MAX };
  switch (kind) {
    case 'sessions': {
      const page = machine.listSessions(bounds);
      return { ...page, rows: page.rows.map((row) => packRow(INVENTORY_ROWS.sessions, row)) };
    }
    case 'waits': {
      const page = machine.listWaits(bounds);
      const shown = page.rows.filter(({ name }) => rights.allows('read', name));
      return { ...page, rows: shown.map((row) => packRow(INVENTORY_ROWS.waits, row)) };
    }
    case 'connections':
      return pageOf(state.connections, from, limit, (each) => {
        return packRow(INVENTORY_ROWS.connections, {
          ...callerOf(each),
          unanswered: each.unanswered,
          waits: each.waiting,
          watches: watches.countOf(each),
          unsentBytes: each.out.length + each.transport.backlogBytes,
        });
      });
    case 'watches':
      return pageOf(watches.all, from, limit, (each) => {
        if (!each.topic.names.every((name) => rights.allows('read', name))) return null;
        return packRow(INVENTORY_ROWS.watches, {
          ...callerOf(each.connection),
          name: each.topic.name,
          isPrefix: each.topic.isPrefix,
          nextRevision: each.isLive ? watches.seen : each.next,
          isBlocked: each.isBlocked,
        });
      });
  }
}

function callerOf(connection: Connection): Reading<typeof CALLER> {
  const { number, remoteAddress: address, clientName: name, principal } = connection;
  return { connection: number, address, clientName: name.length === 0 ? null : name, principal };
}

/**
 * `all` is in the order of its numbers. A set cannot be entered in the middle, so those before
 * `from` are visited too: as many as a node admits at most (WATCHES_MAX, CONNECTIONS_MAX a port).
 */
function pageOf<Item extends { readonly number: number }>(
  all: ReadonlySet<Item>,
  from: number,
  limit: number,
  rowOf: (item: Item) => PackValue,
): Page<PackValue> {
  const rows: PackValue[] = [];
  let visits = 0;
  for (const item of all) {
    if (rows.length === limit) return { rows, next: item.number, visits };
    visits += 1;
    const row = item.number >= from ? rowOf(item) : null;
    if (row !== null) rows.push(row);
  }
  return { rows, next: null, visits };
}
