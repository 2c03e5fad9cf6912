/** A linearizable read whose answer does not matter. It proves that a leader has a majority. */
import { numberAt } from '../../client/connection/reply.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { NodeCall } from './node-call.js';
import { askStatus } from './node-status.js';

/** The position of `applied_index` in the reply to a get. */
const APPLIED_INDEX = 2;

/** Resolves with a log index that includes everything acknowledged before the call. */
export async function reachReadPoint(call: NodeCall, name: string): Promise<number> {
  if (call.handshake.shard === undefined) {
    const { fields } = await call.request(operationOf(Commands.Get, { name }));
    return numberAt(fields, APPLIED_INDEX);
  }
  // A shard may own no name at all.
  await call.request(operationOf(Commands.ShardMap, {}));
  return (await askStatus(call)).appliedIndex;
}
