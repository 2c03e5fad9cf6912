/** A watch cannot continue across a move of its names, because the other shard has their events. */
import { ownershipOf, summaryUnder } from '../../schema/shards/table.js';
import { ownsAll } from '../connections/shard-replies.js';
import type { WatchContext } from './context.js';
import type { Topic, Watch } from './watch-table.js';

export const MOVED = 'names of this watch have moved between shards';

/** The revision at which this shard last gave or took a slot of these names; 0 for never. */
export function lastMoveOf(
  { machine }: WatchContext,
  { names, isPrefix }: Pick<Topic, 'names' | 'isPrefix'>,
): number {
  const { tables, isSharded } = machine.shards;
  if (!isSharded) return 0;
  return Math.max(
    ...names.map((name) => (isPrefix ? summaryUnder : ownershipOf)(tables, name).changedAt),
  );
}

/** The watches whose names have moved since the last call. */
export function takeMovedWatches(state: WatchContext): Watch[] {
  const { watches, machine } = state;
  const { shards } = machine;
  watches.checkedTables = shards.tables;
  return [...watches.all].filter(({ topic, first, isPartial }) => {
    if (lastMoveOf(state, topic) >= first) return true;
    // A node that lags can have accepted a first revision from the new owner, which is higher.
    if (!topic.isPrefix) return !shards.owns(topic.name, 0, topic.name.length);
    return !isPartial && !ownsAll(state, topic.names);
  });
}
