/** The shard map as the page knows it. */
import { read } from '../node.js';
import { type Polled, usePolled } from '../poll.js';

export interface Shard {
  readonly name: string;
  readonly state: 'active' | 'closed';
  readonly addresses: readonly string[];
}

/** The answer of /v1/shards. */
export interface ShardMap {
  readonly shard: string;
  readonly attached: boolean;
  /** Empty without shards. */
  readonly shards: readonly Shard[];
  readonly prefixes: readonly {
    readonly prefix: string;
    readonly slots: Readonly<Record<string, number>>;
  }[];
}

/** It is the serving node's copy, so that it is there while the chosen shard is down. */
export function useShardMap(): Polled<ShardMap> {
  return usePolled('shards', () => read<ShardMap>('v1/shards'), 'costly');
}
