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
  /** ClockPort µs from which it is answered with `busy`, while the caller is still there. */
  readonly reportAtUs: number;
  /** True if it has had its read point. */
  readonly isCurrent: boolean;
}

export class HistoryQueries {
  readonly waiting: HistoryQuery[] = [];
  running: HistoryQuery | null = null;
  /** The job of the query that is half done, and until when the others wait for it. */
  reservedFor = 0;
  reservedUntilUs = 0;
  readonly shares = new ReadShares(HISTORY_QUERIES_MAX, () => this.waiting);

  get count(): number {
    return this.waiting.length + Number(this.running !== null);
  }
}
