/** Follows the state of every shard, each by itself, so that a silent one delays no other. */
import { useEffect, useState } from 'preact/hooks';
import type { SyncStatus } from '../../views/sync-status.js';
import type { Health } from '../health.js';
import { problemOf, read } from '../node.js';
import { pollRepeatedly } from '../poll.js';
import type { ShardState } from '../verdict.js';
import type { Shard, ShardMap } from './shard-map.js';

type Reading = Omit<ShardState, keyof Shard>;

const UNKNOWN: Reading = {
  contact: 'asking',
  problem: '',
  isDetached: false,
  health: null,
  sync: null,
};

/** A failed read keeps nothing of the previous one, or a silent shard would look healthy. */
async function readShard(shard: string, mayReadHealth: boolean): Promise<Reading> {
  try {
    const { attached } = await read<ShardMap>('v1/shards', { shard });
    const health = mayReadHealth ? await read<Health>('v1/cluster/health', { shard }) : null;
    const compares = attached && health !== null;
    const readSync = () => read<SyncStatus>('v1/shards/sync', { shard, stale: 'true' });
    const sync = compares ? await readSync().catch(() => null) : null;
    return { ...UNKNOWN, contact: 'reached', isDetached: !attached, health, sync };
  } catch (error) {
    const problem = problemOf(error);
    return {
      ...UNKNOWN,
      contact: problem.startsWith('WRONG_SHARD') ? 'hidden' : 'silent',
      problem,
    };
  }
}

export function useShardStates(shards: readonly Shard[], mayReadHealth: boolean): ShardState[] {
  const [readings, setReadings] = useState<ReadonlyMap<string, Reading>>(new Map());
  useEffect(() => {
    // A browser has six connections to the node. The silent shards take turns on one of them.
    let turn: Promise<unknown> = Promise.resolve();
    const stops = shards.map(({ name }) => {
      let isSilent = false;
      return pollRepeatedly(async (isWanted) => {
        const ask = async (): Promise<void> => {
          const reading = await readShard(name, mayReadHealth);
          isSilent = reading.contact === 'silent';
          if (isWanted()) setReadings((known) => new Map(known).set(name, reading));
        };
        if (!isSilent) return ask();
        turn = turn.then(ask);
        return turn;
      });
    });
    return () => {
      for (const stop of stops) stop();
    };
  }, [shards.map(({ name }) => name).join(), mayReadHealth]);
  return shards.map((shard) => ({ ...shard, ...(readings.get(shard.name) ?? UNKNOWN) }));
}
