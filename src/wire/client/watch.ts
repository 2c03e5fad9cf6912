/**
 * Encodes watch messages: [correlation, 2, cluster_time, false, events, revision, locks|nil]. An
 * event row is encoded once and copied to each connection.
 */
import type { LockReading } from '../../core/locks/queries/lock-state.js';
import { ErrorCode } from '../../schema/errors.js';
import { EVENT_ROW } from '../../schema/rows/event-rows.js';
import type { EventOptions } from '../../schema/rows/lease-options.js';
import type { OutBuffer } from '../msgpack/out-buffer.js';
import {
  HEADER_BYTES_MAX,
  INTEGER_BYTES_MAX,
  putArrayHeader,
  putBoolean,
  putUnsigned,
  putUtf8,
  writeValue,
} from '../msgpack/writer.js';
import { listedLockRow } from './query-reply.js';
import { encodeRefusal } from './reply.js';
import { packEntries } from './rows.js';

const EVENT_FIELDS = EVENT_ROW.elements.length;
const PART_FIELDS = 6;
const EVENT_BYTES_MAX = (EVENT_FIELDS - 1) * INTEGER_BYTES_MAX + 2 * HEADER_BYTES_MAX;

/** Appends an EVENT_ROW: the fast path of packRow, without allocation. `name` is valid UTF-8. */
export function putEvent(
  out: OutBuffer,
  revision: number,
  kind: number,
  name: Uint8Array,
  token: number,
  place: number,
  cause: number,
  principal: number,
  stampMs: number,
  options: EventOptions | null = null,
): void {
  out.reserve(EVENT_BYTES_MAX + name.length);
  const { bytes } = out;
  let at = putArrayHeader(bytes, out.length, options === null ? EVENT_FIELDS : EVENT_FIELDS + 1);
  at = putUnsigned(bytes, at, revision);
  at = putUnsigned(bytes, at, kind);
  at = putUtf8(bytes, at, name);
  at = putUnsigned(bytes, at, token);
  at = putUnsigned(bytes, at, place);
  at = putUnsigned(bytes, at, cause);
  at = putUnsigned(bytes, at, principal);
  out.length = putUnsigned(bytes, at, stampMs);
  if (options !== null) writeValue(out, packEntries(EVENT_ROW, options));
}

/**
 * Appends a message with the `count` event rows in `rows`. With 0 it is a progress notification.
 */
export function encodeEvents(
  out: OutBuffer,
  correlation: number,
  clusterTime: number,
  rows: OutBuffer,
  count: number,
  revision: number,
): void {
  out.reserve(2 * HEADER_BYTES_MAX + 5 * INTEGER_BYTES_MAX + rows.length);
  let at = putHead(out, PART_FIELDS, correlation, clusterTime);
  at = putArrayHeader(out.bytes, at, count);
  if (count > 0) out.bytes.set(rows.bytes.subarray(0, rows.length), at);
  if (count > 0) at += rows.length;
  out.length = putUnsigned(out.bytes, at, revision);
}

/** Appends part of a snapshot. No event up to `revision` will be sent. */
export function encodeSnapshotPart(
  out: OutBuffer,
  correlation: number,
  clusterTime: number,
  locks: readonly LockReading[],
  revision: number,
): void {
  out.reserve(2 * HEADER_BYTES_MAX + 5 * INTEGER_BYTES_MAX);
  let at = putHead(out, PART_FIELDS + 1, correlation, clusterTime);
  at = putArrayHeader(out.bytes, at, 0);
  out.length = putUnsigned(out.bytes, at, revision);
  writeValue(out, locks.map(listedLockRow));
}

function putHead(out: OutBuffer, fields: number, correlation: number, clusterTime: number): number {
  const { bytes } = out;
  let at = putArrayHeader(bytes, out.length, fields);
  at = putUnsigned(bytes, at, correlation);
  at = putUnsigned(bytes, at, ErrorCode.Watching);
  at = putUnsigned(bytes, at, clusterTime);
  return putBoolean(bytes, at, false);
}

/** Appends COMPACTED with the oldest retained revision and the latest one. */
export function encodeCompacted(
  out: OutBuffer,
  correlation: number,
  message: string | null,
  oldest: number,
  revision: number,
): void {
  encodeRefusal(out, correlation, ErrorCode.Compacted, message, -1, [oldest, revision]);
}
