/** The JSON of the inventory, shared by HTTP and the CLI. */

import type { InventoryKind } from '../wire/client/inventory.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import { hexOf, type Json } from './event-json.js';
import { countAt, holderOf, listAt, textOrBytes } from './lock-json.js';
import { optionsWithMode } from './terms-json.js';

type Row = readonly unknown[];

function sessionJson(row: Row, { clusterTimeMs }: Reply): Json {
  return {
    session_id: hexOf(row[0]),
    ttl_ms: countAt(row, 1),
    last_renewed: countAt(row, 2),
    expires_at: countAt(row, 3),
    expires_in_ms: countAt(row, 3) - clusterTimeMs,
    has_leases: row[4] === true,
    principal: countAt(row, 5),
    ...textOrBytes('metadata', row[6]),
  };
}

function waitJson(row: Row, { clusterTimeMs }: Reply): Json {
  return {
    name: String(row[0]),
    place: countAt(row, 1),
    since: countAt(row, 2),
    waited_ms: clusterTimeMs - countAt(row, 2),
    until: countAt(row, 3),
    session_id: row[4] === null ? null : hexOf(row[4]),
    principal: countAt(row, 5),
    ...textOrBytes('metadata', row[6]),
    ...optionsWithMode(row[7]),
  };
}

/** Each row includes the node, because connection numbers are per node. */
function callerJson(row: Row, { fields }: Reply): Json {
  return {
    node: countAt(fields, 2),
    connection: countAt(row, 0),
    address: String(row[1]),
    ...textOrBytes('client_name', row[2]),
    principal: countAt(row, 3),
  };
}

function connectionJson(row: Row, reply: Reply): Json {
  return {
    ...callerJson(row, reply),
    unanswered: countAt(row, 4),
    waits: countAt(row, 5),
    watches: countAt(row, 6),
    unsent_bytes: countAt(row, 7),
  };
}

function watchJson(row: Row, reply: Reply): Json {
  return {
    ...callerJson(row, reply),
    name: String(row[4]),
    is_prefix: row[5] === true,
    next_revision: countAt(row, 6),
    blocked: row[7] === true,
  };
}

const ROW_JSON = {
  sessions: sessionJson,
  waits: waitJson,
  connections: connectionJson,
  watches: watchJson,
} as const;

/** The rows of one page. */
export function inventoryRowsOf(kind: InventoryKind, reply: Reply): Json[] {
  const rows = listAt(reply.fields, 0);
  return rows.map((_, at) => ROW_JSON[kind](listAt(rows, at), reply));
}

/** One page, with its rows under the name of their kind. */
export function inventoryPageOf(kind: InventoryKind, reply: Reply): Json {
  const { fields } = reply;
  return {
    [kind]: inventoryRowsOf(kind, reply),
    next_cursor: typeof fields[1] === 'string' ? fields[1] : null,
    node: countAt(fields, 2),
    revision: countAt(fields, 3),
    applied_index: countAt(fields, 4),
    cluster_time: reply.clusterTimeMs,
  };
}

/** The leases of a session_leases reply. */
export function sessionLeasesOf({ fields, clusterTimeMs }: Reply): Json[] {
  const rows = listAt(fields, 0);
  return rows.map((_, at) => {
    const [lease, names, ttlMs, holder] = listAt(rows, at);
    return { lease_id: hexOf(lease), names, ttl_ms: ttlMs, ...holderOf(holder, clusterTimeMs) };
  });
}
