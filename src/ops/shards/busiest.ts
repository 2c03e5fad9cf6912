/** Adds up the shards' rankings of locks, prefixes and principals. */
import type { HoldfastError } from '../../client/errors.js';
import { MS_PER_S } from '../../collections/units.js';
import type { Top } from '../../replica/read/top.js';
import { Commands } from '../../schema/commands.js';
import { TOP_ROWS_MAX } from '../../schema/shards/commands.js';
import { shardName } from '../../schema/shards/layout.js';
import { nameOf, type ShardSet } from './shard-set.js';

type Kind = 'locks' | 'prefixes' | 'principals';

export interface Busy {
  readonly name: string;
  readonly events: number;
  readonly events_per_s: number;
  /** The share of all events, from 0 to 1. */
  readonly share: number;
  readonly shards: readonly string[];
}

function ranking(tops: ReadonlyMap<string, Top>, kind: Kind): Busy[] {
  const rateOf = (events: number, { span_ms }: Top): number => (events * MS_PER_S) / span_ms;
  const total = [...tops.values()].reduce((sum, top) => sum + rateOf(top.events, top), 0);
  const rows = new Map<string, Busy>();
  for (const [shard, top] of tops) {
    for (const [name, events] of top[kind]) {
      const rate = (rows.get(name)?.events_per_s ?? 0) + rateOf(events, top);
      const shards = [...(rows.get(name)?.shards ?? []), shard].sort();
      const count = (rows.get(name)?.events ?? 0) + events;
      rows.set(name, { name, events: count, events_per_s: rate, share: rate / total, shards });
    }
  }
  return [...rows.values()].sort((left, right) => right.events_per_s - left.events_per_s);
}

/** Asks all shards, or the one called `only`. Rejects if none answers. */
export async function readBusiest(
  set: ShardSet,
  { limit, ...query }: { limit: number; depth: number; windowMs: number },
  only?: string,
): Promise<{ busiest: Record<Kind, Busy[]>; faults: HoldfastError[]; spanMs: number }> {
  const isAsked = (number: number): boolean =>
    (only ?? shardName(set, number)) === shardName(set, number);
  const tops = new Map<string, Top>();
  await set.each(
    set.available.filter(({ map }) => isAsked(map.shard)),
    async (shard) => {
      const [top] = await shard.link.ask(Commands.Top, { ...query, limit: TOP_ROWS_MAX });
      tops.set(nameOf(shard), top as Top);
    },
  );
  const faults = [...set.faults].filter(([number]) => isAsked(number)).map(([, fault]) => fault);
  if (tops.size === 0) throw faults[0];
  const rank = (kind: Kind): Busy[] => ranking(tops, kind).slice(0, limit);
  return {
    busiest: { locks: rank('locks'), prefixes: rank('prefixes'), principals: rank('principals') },
    faults,
    spanMs: Math.min(...[...tops.values()].map(({ span_ms }) => span_ms)),
  };
}
