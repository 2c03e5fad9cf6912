/**
 * Records the events of a client watch across node failures; they must equal the audit stream.
 * Revisions may be missing only where the watch restarted from a snapshot after compaction, and
 * those are counted.
 */
import { type Client, connect, type LockEvent, type WatchItem } from '../../src/client/index.js';
import type { Json } from '../../src/views/event-json.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { Verdict } from '../sim/checkers/verdict.js';

const CATCH_UP_MS = 60_000;

/** An event, or the mark of a snapshot from which the watch went on. */
export type Watched = Exclude<WatchItem, { readonly type: 'snapshot' }> | 'cut';

export class ChaosWatcher {
  readonly told: Watched[] = [];
  private last = 0;
  private readonly stop = new AbortController();
  private readonly watching: Promise<void>;

  private constructor(private readonly client: Client) {
    this.watching = this.watch();
    // Whoever waits for it hears of it.
    this.watching.catch(() => undefined);
  }

  static async start(endpoints: readonly string[]): Promise<ChaosWatcher> {
    return new ChaosWatcher(await connect({ endpoints }));
  }

  get resumed(): number {
    return this.client.counters.watchesResumed;
  }

  /** Resolves when everything up to `revision` was told. Rejects when it is not told in time. */
  async end(revision: number): Promise<void> {
    try {
      const has = (): boolean => this.last >= revision;
      await waitFor(`the watcher to have revision ${revision}`, has, CATCH_UP_MS);
      this.stop.abort();
      await this.watching;
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    this.stop.abort();
    await this.client.close();
  }

  private async watch(): Promise<void> {
    const options = { fromRevision: 1, recovers: true, signal: this.stop.signal };
    for await (const item of this.client.watchPrefix('', options)) {
      if (item.type === 'snapshot') {
        if (item.isFirst) this.told.push('cut');
        continue;
      }
      this.told.push(item);
      this.last = Math.max(this.last, item.revision);
    }
  }
}

function isToldAs(event: LockEvent, row: Json): boolean {
  return (
    event.type === row['type'] &&
    event.name === row['name'] &&
    event.token === row['fencing_token'] &&
    event.place === row['place'] &&
    event.cause === row['cause'] &&
    event.principal === row['principal'] &&
    event.clusterTimeMs === row['cluster_time']
  );
}

/** What was watched up to `until` against the audit stream, which has every event. */
export function checkWatched(
  told: readonly Watched[],
  rows: readonly Json[],
  until: number,
): Verdict {
  const verdict = new Verdict('watch');
  const byRevision = new Map(rows.map((row) => [row['revision'], row]));
  let next = 1;
  let isCut = false;
  for (const item of told) {
    if (item === 'cut') {
      isCut = true;
      continue;
    }
    const { revision } = item;
    if (item.type === 'progress') {
      // Everything up to it was told: where nothing was cut, the next event is the one behind it.
      const isSo = isCut ? revision + 1 >= next : revision + 1 === next;
      verdict.demand(isSo, () => `progress ${revision} was told, next is ${next}`);
      if (isCut) next = revision + 1;
      continue;
    }
    const start = item.type === 'jumped' ? item.place + 1 : revision;
    const isNext = start === next || (isCut && revision > next);
    verdict.demand(isNext, () => `revision ${revision} was told, next is ${next}`);
    const row = byRevision.get(revision);
    // The watch may be a few revisions ahead of what was read.
    const isSame = row === undefined ? revision > until : isToldAs(item, row);
    verdict.demand(isSame, () => `revision ${revision}: ${JSON.stringify([item, row])}`);
    next = revision + 1;
    isCut = false;
  }
  verdict.demand(next > until, () => `nothing was told from ${next} on, the last is ${until}`);
  return verdict;
}
