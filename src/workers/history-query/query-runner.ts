/**
 * Runs the history thread's one query job in slices of time. The job stays between the slices and
 * the parts of a query, so that paging costs one replay.
 */
import { assert } from '../../collections/assert.js';
import type { LogHead, SpanPage, SpanQuery } from '../../replica/ports.js';
import { emptyPart } from '../../wire/client/history.js';
import type { HistoryBases } from '../history-bases.js';
import { HISTORY_SLICE_MS } from '../limits.js';
import { type Found, QueryJob, TooManySpans } from './query-job.js';
import { TimedLog } from './timed-log.js';

/** Steps between two checks of the clock. */
const STEPS_PER_CLOCK_CHECK = 16;

export interface SpanAsk {
  readonly query: SpanQuery;
  readonly limit: number;
  /** The log's end for a new job. Null continues the kept job, which is at the query's position. */
  readonly head: LogHead | null;
}

/** `goesOn`: the job is kept, at the part's next position. */
export type SpanAnswer = SpanPage & { readonly goesOn: boolean };

export class QueryRunner {
  private running: { job: QueryJob; steps: Generator<unknown, Found> } | null = null;

  constructor(
    private readonly bases: HistoryBases,
    private readonly sliceMs = HISTORY_SLICE_MS,
  ) {}

  /** Works for one slice. Throws if the history cannot be listed, and for a shortage. */
  answer({ query, limit, head }: SpanAsk): SpanAnswer {
    if (head !== null) {
      this.forget();
      const job = new QueryJob(new TimedLog(this.bases, head), query);
      this.running = { job, steps: job.run() };
    }
    assert(this.running !== null, 'history: only a job that was kept goes on');
    const { job, steps } = this.running;
    const { work } = job.log;
    job.limit = limit;
    const idle = { part: emptyPart('busy', query.position), shards: [] };
    let [found, goesOn]: [Found, boolean] = [idle, false];
    try {
      [found, goesOn] = this.slice(job, steps) ?? [idle, true];
    } catch (error) {
      if (!(error instanceof TooManySpans)) throw error;
      found = { ...idle, hasTooMany: true };
    } finally {
      if (!goesOn) this.forget();
    }
    return { ...found, goesOn, work: job.log.work - work };
  }

  forget(): void {
    this.running?.job.log.close();
    this.running = null;
  }

  /** A part, and whether the job goes on. Null if the time is up. */
  private slice(job: QueryJob, steps: Generator<unknown, Found>): [Found, boolean] | null {
    const untilMs = performance.now() + this.sliceMs;
    for (
      let count = 1;
      count % STEPS_PER_CLOCK_CHECK > 0 || performance.now() < untilMs;
      count += 1
    ) {
      const step = steps.next();
      if (step.done === true) return [step.value, false];
      const { found } = job;
      job.found = null;
      if (found !== null) return [found, true];
    }
    return null;
  }
}
