/** Pending requests for audit pages, which wait either for an event or for a history read. */

import { AuditRows } from '../../wire/client/audit-rows.js';
import type { Query } from '../../wire/client/query.js';
import type { Connection } from '../connections/connection.js';
import { AUDIT_READS_MAX } from '../limits.js';
import { ReadShares } from '../quotas/read-shares.js';

export class AuditRead {
  readonly from: number;
  readonly prefix: Uint8Array;
  readonly limit: number;

  constructor(
    readonly connection: Connection,
    readonly correlation: number,
    query: Query,
    /** The next revision to look at. */
    public next: number,
    /** ClockPort µs until which it waits for an event, and until which it must be answered. */
    readonly waitUntilUs: number,
    readonly deadlineUs: number,
    /** From then on a search returns its position, while the caller is still there to go on. */
    readonly reportAtUs: number,
  ) {
    this.from = next;
    this.prefix = query.name;
    this.limit = query.limit;
  }
}

export class AuditReads {
  waiting: AuditRead[] = [];
  readonly reading = new Map<number, AuditRead>();
  lastReadId = 0;
  readonly rows = new AuditRows();
  readonly shares = new ReadShares(AUDIT_READS_MAX, () => [
    ...this.waiting,
    ...this.reading.values(),
  ]);

  get count(): number {
    return this.waiting.length + this.reading.size;
  }
}
