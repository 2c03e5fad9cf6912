/** Joins local clusters into the shards `main`, `s1`, `s2` and so on, with equal shares. */

import type { Credentials } from '../../client/connection/credential-options.js';
import { dialWith } from '../../client/connection/tcp.js';
import { SystemClock } from '../../client/time/clock.js';
import { MS_PER_S } from '../../collections/units.js';
import { liveShards, MAIN } from '../../schema/shards/layout.js';
import { addShard } from '../shards/add.js';
import type { Operator } from '../shards/link.js';
import { movePrefix } from '../shards/move.js';
import { reconcile } from '../shards/reconcile.js';
import { setAddresses } from '../shards/set-addresses.js';
import { ShardSet, withShards } from '../shards/shard-set.js';
import { localShardName } from './layout.js';

const DEADLINE_MS = 60_000;

/** The client and HTTP addresses of one cluster. */
export interface LocalShard {
  readonly at: readonly string[];
  readonly http: readonly string[];
}

function operatorOf(actor: string, credentials: Credentials): Operator {
  const dial = dialWith(credentials);
  return { clock: new SystemClock(), dial, deadlineMs: DEADLINE_MS, actor, reason: 'local shards' };
}

/** It can be repeated after an interruption. */
export function joinLocalShards(
  [main, ...others]: readonly LocalShard[],
  actor: string,
  credentials: Credentials,
): Promise<void> {
  return withShards(operatorOf(actor, credentials), [main?.at ?? []], async (set) => {
    for (const [at, shard] of others.entries()) {
      const unixSeconds = Date.now() / MS_PER_S;
      await addShard(set, { name: localShardName(at + 1), unixSeconds, ...shard });
    }
    setAddresses(set, set.named('--shards', MAIN), main?.at, main?.http);
    const to = set.shards.map(({ name }) => name);
    await movePrefix(set, { prefix: '', to, timeoutMs: DEADLINE_MS, allowsOldClients: true });
  });
}

/** Tells shards that were joined earlier the addresses that they have now. */
export async function relocateLocalShards(
  shards: readonly LocalShard[],
  actor: string,
  credentials: Credentials,
): Promise<void> {
  const set = new ShardSet(operatorOf(actor, credentials));
  try {
    for (const { at } of shards) set.include(await set.reach(at));
    for (const record of liveShards(set)) {
      setAddresses(set, record, shards[record.number]?.at, shards[record.number]?.http);
    }
    await reconcile(set, { needed: [] });
  } finally {
    set.close();
  }
}
