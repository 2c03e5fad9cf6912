/** The JSON of audit rows and pages. */

import { AUDIT_ROW } from '../schema/rows/event-rows.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import { hexOf, type Json } from './event-json.js';
import type { AuditJson } from './json-types.js';
import { rowJson } from './row-json.js';

/** One row as JSON. `clusterId`: 32 hexadecimal digits; with the revision it is the event's id. */
export function auditEventOf(row: unknown, clusterId: string): AuditJson {
  return rowJson(AUDIT_ROW, row, { nowMs: 0, clusterId });
}

export function auditPageOf(reply: Reply): Json {
  const [rows, next, oldest, revision, cluster, left] = reply.fields;
  const clusterId = hexOf(cluster);
  return {
    events: (Array.isArray(rows) ? rows : []).map((row) => auditEventOf(row, clusterId)),
    next_revision: Number(next),
    oldest_revision: Number(oldest),
    revision: Number(revision),
    cluster_id: clusterId,
    // A node of version 0.6.0 sends no count, but its elections skip no revisions.
    events_left: Number(left ?? Math.max(0, Number(revision) + 1 - Number(next))),
    cluster_time: reply.clusterTimeMs,
  };
}
