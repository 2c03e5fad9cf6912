/** The JSON of audit rows and pages. */
import { AUDIT_ROW, AUDIT_SCHEMA, commandName } from '../wire/client/audit.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import { eventOf, hexOf, type Json } from './event-json.js';

/** One row as JSON. `clusterId`: 32 hexadecimal digits; with the revision it is the event's id. */
export function auditEventOf(row: unknown, clusterId: string): Json {
  const fields: readonly unknown[] = Array.isArray(row) ? row : [];
  const [index, actor, command, request, session, trace, askedBy, reason, refusals] =
    fields.slice(8);
  const [detail, principalName, actorName] = fields.slice(AUDIT_ROW.detail);
  const hasDetail = typeof detail === 'object' && detail !== null;
  // A note stands for the operation that it names.
  const noted = hasDetail && 'operation' in detail ? String(detail.operation) : null;
  const isSequence = typeof request === 'number';
  return {
    id: `${clusterId}-${String(fields[0])}`,
    schema: AUDIT_SCHEMA,
    ...eventOf(row),
    log_index: Number(index),
    actor: Number(actor),
    command: noted ?? commandName(command),
    request_id: typeof request === 'string' ? request : null,
    ...(request instanceof Uint8Array ? { request_id_hex: hexOf(request) } : {}),
    sequence: isSequence ? request : null,
    session_id: session instanceof Uint8Array ? hexOf(session) : null,
    trace_id: trace instanceof Uint8Array ? hexOf(trace) : null,
    asked_by: typeof askedBy === 'string' ? askedBy : null,
    reason: typeof reason === 'string' ? reason : null,
    ...(typeof refusals === 'number' ? { refusals } : {}),
    ...(hasDetail ? { detail } : {}),
    ...(typeof principalName === 'string' ? { principal_name: principalName } : {}),
    ...(typeof actorName === 'string' ? { actor_name: actorName } : {}),
  };
}

export function auditPageOf(reply: Reply): Json {
  const [rows, next, oldest, revision, cluster] = reply.fields;
  const clusterId = hexOf(cluster);
  return {
    events: (Array.isArray(rows) ? rows : []).map((row) => auditEventOf(row, clusterId)),
    next_revision: Number(next),
    oldest_revision: Number(oldest),
    revision: Number(revision),
    cluster_id: clusterId,
    cluster_time: reply.clusterTimeMs,
  };
}
