/**
 * Holds the answer to a change of the configuration until the other shards have it. It reads this
 * node's own state, because the change may have revoked the caller's token.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { peersBefore, peersInDoubt, type SyncStatus } from '../../../views/sync-status.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';

const POLL_MS = 25;

export interface SyncingReplica {
  syncStatus(): SyncStatus;
  summary(): { readonly revision: number; readonly clusterTime: number };
}

export interface Lacking {
  readonly shards: readonly string[];
  /** True if the change is on its way to them. Otherwise the caller must repeat it. */
  readonly isPending: boolean;
}

/** Resolves with the shards that may lack the change of `reply`, at the latest at `untilMs`. */
export async function awaitShards(
  replica: SyncingReplica,
  { fields: [revision], clusterTimeMs }: Reply,
  untilMs: number,
  mayNarrow: boolean,
): Promise<Lacking> {
  let position = Number.POSITIVE_INFINITY;
  for (;;) {
    const [applied, status] = [replica.summary(), replica.syncStatus()];
    const hasChange = applied.revision >= Number(revision) && applied.clusterTime >= clusterTimeMs;
    if (hasChange) position = Math.min(position, status.position);
    const pending = peersBefore(status, position);
    const isComing = pending.some(({ answers, fault }) => !hasChange || (answers && !fault));
    if (!isComing || performance.now() >= untilMs) {
      const inDoubt = mayNarrow && revision === 0 ? peersInDoubt(status) : [];
      const names = pending.map(({ shard }) => shard);
      return { shards: [...new Set([...names, ...inDoubt])], isPending: inDoubt.length === 0 };
    }
    await delay(POLL_MS, undefined, { ref: false });
  }
}
