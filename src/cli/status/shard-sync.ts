/** Asks a shard how far the other shards have its configuration. */
import { isHoldfastError } from '../../client/errors.js';
import type { ClusterOptions } from '../../ops/cluster/cluster-options.js';
import { NodeCall } from '../../ops/cluster/node-call.js';
import { Commands } from '../../schema/commands.js';
import type { SyncStatus } from '../../views/sync-status.js';
import { operationOf } from '../../wire/client/encode.js';

/** Null without shards, and if no node answers. */
export async function readSyncStatus(options: ClusterOptions): Promise<SyncStatus | null> {
  const { endpoints, timeoutMs, credentials } = options;
  const { call } = await NodeCall.search('any node', endpoints, () => timeoutMs, { credentials });
  try {
    if (call?.handshake.shard === undefined) return null;
    const { fields } = await call.request(operationOf(Commands.ShardSyncStatus, { stale: true }));
    return fields[0] as SyncStatus;
  } catch (error) {
    if (isHoldfastError(error)) return null;
    throw error;
  } finally {
    call?.close();
  }
}
