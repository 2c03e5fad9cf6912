/** Waits until a change of the configuration has spread from the shard that made it. */
import { Commands } from '../../schema/commands.js';
import { type PeerSync, peersBefore, type SyncStatus } from '../../views/sync-status.js';
import { operationOf } from '../../wire/client/encode.js';
import type { TimeLeft } from '../time/time-left.js';
import type { ShardMapCache } from './map-cache.js';
import type { Shard } from './shard.js';

const POLL_MS = 100;
/** A shard that is down has used up the caller's deadline, but the caller must still be told. */
const STATUS_MS_LEAST = 2_000;

export interface Spread {
  readonly status: SyncStatus;
  /** The shards that do not have the change. */
  readonly pending: readonly PeerSync[];
}

/**
 * Waits only for the shards that answer `origin`, and of those only for `wanted`, if it is given.
 * Resolves with null if `origin` does not pass its changes on.
 */
export async function awaitSpread(
  mapCache: ShardMapCache,
  origin: Shard,
  timeLeft: TimeLeft,
  wanted?: readonly string[],
): Promise<Spread | null> {
  const read = async (): Promise<SyncStatus> => {
    const operation = operationOf(Commands.ShardSyncStatus, {});
    const { fields } = await origin.read(operation, Math.max(STATUS_MS_LEAST, timeLeft.ms));
    return fields[0] as SyncStatus;
  };
  let status = await read();
  const { position } = status;
  while (status.syncing) {
    const pending = peersBefore(status, position).filter(
      ({ shard }) => wanted?.includes(shard) ?? true,
    );
    const isComing = pending.some(({ answers, fault }) => answers && fault === null);
    if (!isComing || timeLeft.ms <= POLL_MS) return { status, pending };
    await mapCache.pause(POLL_MS);
    status = await read();
  }
  return null;
}
