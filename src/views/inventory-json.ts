/** The JSON of the inventory, shared by HTTP and the CLI. */

import { INVENTORY_ROWS } from '../schema/rows/inventory-rows.js';
import { HOLDER_ROW } from '../schema/rows/lock-rows.js';
import { placedId } from '../schema/shards/placed-id.js';
import { unpackParts } from '../schema/shards/session-parts.js';
import type { InventoryKind } from '../wire/client/inventory.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import { hexOf, type Json } from './event-json.js';
import { countAt, listAt } from './lock-json.js';
import { rowJson } from './row-json.js';

/** The rows of one page. */
export function inventoryRowsOf(kind: InventoryKind, reply: Reply): Json[] {
  const context = { nowMs: reply.clusterTimeMs, nodeId: countAt(reply.fields, 2) };
  return listAt(reply.fields, 0).map((row) => rowJson(INVENTORY_ROWS[kind], row, context));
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
export function sessionLeasesOf({ fields, clusterTimeMs: nowMs }: Reply): Json[] {
  const rows = listAt(fields, 0);
  return rows.map((_, at) => {
    const [lease, names, ttlMs, holder] = listAt(rows, at);
    const held = rowJson(HOLDER_ROW, holder, { nowMs });
    return { lease_id: hexOf(lease), names, ttl_ms: ttlMs, ...held };
  });
}

export type OtherPart = { readonly id: string; readonly secret: string };

/** The parts in other shards that a session_leases reply names. Without any, there is no member. */
export function otherPartsOf({ fields: [, , packed] }: Reply): { other_parts?: OtherPart[] } {
  const parts = packed instanceof Uint8Array ? unpackParts(packed) : [];
  const named = parts.map(({ shard, session, secret }) => ({
    id: placedId(hexOf(session), shard),
    secret: hexOf(secret),
  }));
  return named.length > 0 ? { other_parts: named } : {};
}
