/** Merges the watches of one prefix in several shards. Only the events of each name are ordered. */
import { assert } from '../../collections/assert.js';
import { ErrorCode, HoldfastError } from '../errors.js';
import type { WatchItem, WatchStream } from '../streams/watch.js';

/** A part has begun its snapshot again, which voids the snapshots of the others too. */
export class SnapshotRestarted extends HoldfastError {
  constructor() {
    super(ErrorCode.Compacted);
  }
}

/**
 * Only the first part of all snapshots is marked as the first. A progress mark follows them all,
 * and has the least revision of any shard. It needs news from every shard since the previous mark,
 * so the marks stop while one is down. `confirm` is awaited once all streams have begun, because
 * any later move ends one of them.
 */
export async function* mergeWatches(
  streams: readonly WatchStream[],
  confirm: () => Promise<void>,
): AsyncGenerator<WatchItem, undefined, undefined> {
  assert(streams.length > 1, 'only the streams of several shards are merged');
  const heads = await Promise.all(streams.map((stream) => stream.next()));
  if (heads.includes(undefined)) return;
  await confirm();
  // Promise.race would keep a reaction on a quiet stream for every item of a busy one.
  const ready = heads.map((item, at) => ({ at, next: Promise.resolve(item) }));
  /** What each stream has reached since the last mark; -1 if it has been silent. */
  const revisions = streams.map(() => -1);
  let wake: (() => void) | undefined;
  for (;;) {
    const arrival = ready.shift();
    if (arrival === undefined) {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
      continue;
    }
    const { at } = arrival;
    const item = await arrival.next;
    if (item === undefined) return;
    if (item.type === 'snapshot') {
      if (item.isFirst && item !== heads[at]) throw new SnapshotRestarted();
      yield { ...item, isFirst: item === heads[0] };
    } else {
      revisions[at] = item.revision;
      if (item.type !== 'progress') yield item;
      else if (!revisions.includes(-1)) {
        yield { ...item, revision: Math.min(...revisions) };
        revisions.fill(-1);
      }
    }
    assert(ready.length < streams.length, 'each stream has one read outstanding');
    const next = (streams[at] as WatchStream).next();
    const onSettled = (): void => {
      ready.push({ at, next });
      wake?.();
    };
    next.then(onSettled, onSettled);
  }
}
