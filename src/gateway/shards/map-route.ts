/** Answers GET /v1/shards from this node's copy of the map, without other tenants' prefixes. */
import { textBytes } from '../../collections/byte-text.js';
import type { ShardState } from '../../core/locks/shards/shard-state.js';
import { NAME_BYTES_MAX } from '../../limits.js';
import type { Rights } from '../../replica/connections/rights.js';
import { DETACHED } from '../../replica/connections/shard-replies.js';
import { ErrorCode } from '../../schema/errors.js';
import { hashSlotOf } from '../../schema/shards/hash-slot.js';
import { liveShards, shardName } from '../../schema/shards/layout.js';
import { ownershipOf, summaryOf, tableOf, tablesUnder } from '../../schema/shards/table.js';
import type { Json } from '../../views/event-json.js';
import { shownPrefix } from '../../wire/client/shard-map.js';
import { BadParameter, isName, readQuery } from '../http/api/requests.js';
import { answerBad, answerError, answerJson, type NodeInfo } from '../http/requests/answer.js';
import type { Authentication } from '../http/requests/authentication.js';
import { concerns } from './placement.js';
import type { Arrival } from './shard-router.js';

function mapJson(map: ShardState, clusterId: string, { rules }: Rights): Json {
  const shown = new Set(rules.flatMap(({ prefix }) => tablesUnder(map.tables, textBytes(prefix))));
  const tables = map.tables.filter((table) => table.prefix === '' || shown.has(table));
  return {
    shard: shardName(map, map.self),
    cluster_id: clusterId,
    attached: map.isAttached,
    shards: liveShards(map).map(({ number, name, state, cluster_id, addresses, http }) => {
      return { number, name, state, cluster_id, addresses, http };
    }),
    prefixes: (map.isAttached ? tables : []).map((table) => {
      const slots = [...summaryOf([table]).slots].map(([at, count]) => [shardName(map, at), count]);
      return { prefix: shownPrefix(table), slots: Object.fromEntries(slots) };
    }),
  };
}

function lockJson(map: ShardState, name: string): Json {
  const bytes = Buffer.from(name);
  const { owner, epoch } = ownershipOf(map.tables, bytes);
  const prefix = shownPrefix(tableOf(map.tables, bytes));
  return { name, shard: shardName(map, owner), prefix, slot: hashSlotOf(bytes), epoch };
}

export function answerMap(
  { call, caller, route }: Arrival,
  map: ShardState,
  node: NodeInfo & { readonly clusterId: string },
  authentication: Authentication,
): void {
  const { rights } = caller.identity;
  const values = readQuery(new URLSearchParams(call.head.query), route.query);
  if (values instanceof BadParameter) {
    answerBad(call, node, values.field, values.message);
    return;
  }
  const name = values.get('name');
  if (typeof name !== 'string') {
    answerJson(call, node, 200, mapJson(map, node.clusterId, rights));
  } else if (!isName(name)) {
    answerBad(call, node, 'name', `give 1 to ${NAME_BYTES_MAX} bytes without control characters`);
  } else if (!concerns(rights, name)) {
    // This refuses the call, or retries it once this node has the caller's newest rules.
    authentication.authorize(call, caller, { verb: 'read', subject: route.id, name });
  } else if (map.isAttached) {
    const lock = lockJson(map, name);
    answerJson(call, node, 200, { ...mapJson(map, node.clusterId, rights), lock });
  } else {
    answerError(call, node, ErrorCode.ShardMoving, DETACHED);
  }
}
