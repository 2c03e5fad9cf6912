/** A history without files: the initial state, from which a query replays its entries. */
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import type { SpanPage, SpanRequest } from '../../../src/replica/ports.js';
import { defaultSettings, type Settings } from '../../../src/schema/settings.js';
import type { HistoryBase } from '../../../src/storage/history/history-directory.js';
import { HistoryBases, type Sliced } from '../../../src/workers/history-bases.js';
import { QueryJob } from '../../../src/workers/history-query/query-job.js';
import { TimedLog } from '../../../src/workers/history-query/timed-log.js';

const INITIAL = { index: 0, revision: 0, directory: '', stampMs: 0, lastIndex: Infinity };

class MemoryBases extends HistoryBases {
  constructor(private readonly settings: Settings) {
    super({ dataDirectory: '', clusterId: new Uint8Array(16), settings });
  }

  override list(): HistoryBase[] {
    return [INITIAL];
  }

  override *load(): Sliced<LockMachine> {
    yield;
    return LockMachine.forWorker(this.settings, new Uint32Array(4));
  }
}

/** The next part of a query's answer. `log` has every entry from the first on. */
export function spansIn(
  log: readonly Uint8Array[],
  { query, limit, head }: Omit<SpanRequest, 'entryAt'>,
  settings = defaultSettings(),
): SpanPage {
  const unsealed = log.slice(0, head.index);
  const job = new QueryJob(new TimedLog(new MemoryBases(settings), { ...head, unsealed }), query);
  job.limit = limit;
  for (const steps = job.run(); ; ) {
    const step = steps.next();
    const found = step.done ? step.value : job.found;
    if (found !== null) return { ...found, work: job.log.work };
  }
}
