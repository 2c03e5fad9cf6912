/** The queries about the past of locks that a node has not answered yet. */
import type { Connection } from '../connections/connection.js';
import { HISTORY_QUERIES_MAX } from '../limits.js';
import type { SpanQuery } from '../ports.js';
import { ReadShares } from '../quotas/read-shares.js';

export interface HistoryQuery {
  readonly connection: Connection;
  readonly correlation: number;
  readonly spans: SpanQuery;
  readonly limit: number;
  /** When to answer `busy`, in ClockPort µs, so that the caller hears it before its deadline. */
  readonly reportAtUs: number;
  /** True if the query is linearizable: the applied state has every committed entry. */
  readonly isCurrent: boolean;
}

export class HistoryQueries {
  readonly waiting: HistoryQuery[] = [];
  running: HistoryQuery | null = null;
  /** The job of a half-done query, for which the history thread is reserved until that time. */
  reservedFor = 0;
  reservedUntilUs = 0;
  readonly shares = new ReadShares(HISTORY_QUERIES_MAX, () => this.waiting);

  get count(): number {
    return this.waiting.length + Number(this.running !== null);
  }
}
