/** Encodes acquire, release and renew without allocating, for load generators. */
import { CommandKind } from '../../src/schema/commands.js';
import { putRequestHead } from '../../src/wire/client/request.js';
import type { OutBuffer } from '../../src/wire/msgpack/out-buffer.js';
import {
  HEADER_BYTES_MAX,
  INTEGER_BYTES_MAX,
  PACKED_ID_BYTES,
  putArrayHeader,
  putBinary,
  putNil,
  putOptional,
  putUnsigned,
  putUtf8,
} from '../../src/wire/msgpack/writer.js';

/** An upper bound for one of these requests, without its name. */
const REQUEST_BYTES_MAX = 2 * PACKED_ID_BYTES + 8 * INTEGER_BYTES_MAX + 3 * HEADER_BYTES_MAX;

/** command, sequence, session, acknowledged, trace (nil). */
function putSequenceHead(
  bytes: Uint8Array,
  from: number,
  command: number,
  sequence: number,
  session: Uint8Array,
  acknowledged: number,
): number {
  let at = putUnsigned(bytes, from, command);
  at = putUnsigned(bytes, at, sequence);
  at = putBinary(bytes, at, session);
  at = putOptional(bytes, at, acknowledged);
  return putNil(bytes, at);
}

/**
 * Appends an exclusive acquire named by a sequence in a session.
 * `session` is its 16-byte id, `acknowledged` the mark or -1, `name` valid UTF-8, `ttlMs` and
 * `waitMs` -1 for the defaults.
 */
export function encodeAcquire(
  out: OutBuffer,
  correlation: number,
  deadlineMs: number,
  session: Uint8Array,
  sequence: number,
  acknowledged: number,
  name: Uint8Array,
  ttlMs: number,
  waitMs: number,
): void {
  out.reserve(REQUEST_BYTES_MAX + name.length);
  const bytes = out.bytes;
  let at = putRequestHead(bytes, out.length, correlation, deadlineMs);
  at = putArrayHeader(bytes, at, 8);
  at = putSequenceHead(bytes, at, CommandKind.Acquire, sequence, session, acknowledged);
  at = putUtf8(bytes, at, name);
  at = putOptional(bytes, at, ttlMs);
  out.length = putOptional(bytes, at, waitMs);
}

/** Appends a release named by a sequence in a session; `lease` is the 16-byte id. */
export function encodeRelease(
  out: OutBuffer,
  correlation: number,
  deadlineMs: number,
  session: Uint8Array,
  sequence: number,
  acknowledged: number,
  lease: Uint8Array,
): void {
  out.reserve(REQUEST_BYTES_MAX);
  const bytes = out.bytes;
  let at = putRequestHead(bytes, out.length, correlation, deadlineMs);
  at = putArrayHeader(bytes, at, 6);
  at = putSequenceHead(bytes, at, CommandKind.Release, sequence, session, acknowledged);
  out.length = putBinary(bytes, at, lease);
}

/** Appends a release as the client sends it: without a request id, since `lease` identifies it. */
export function encodeLeaseRelease(
  out: OutBuffer,
  correlation: number,
  deadlineMs: number,
  lease: Uint8Array,
): void {
  out.reserve(REQUEST_BYTES_MAX);
  const bytes = out.bytes;
  let at = putRequestHead(bytes, out.length, correlation, deadlineMs);
  at = putArrayHeader(bytes, at, 6);
  at = putUnsigned(bytes, at, CommandKind.Release);
  for (let absent = 0; absent < 4; absent += 1) at = putNil(bytes, at);
  out.length = putBinary(bytes, at, lease);
}

/** Appends a renewal, which needs no request id; `ttlMs` -1 keeps the TTL as it is. */
export function encodeRenew(
  out: OutBuffer,
  correlation: number,
  deadlineMs: number,
  lease: Uint8Array,
  ttlMs: number,
): void {
  out.reserve(REQUEST_BYTES_MAX);
  const bytes = out.bytes;
  let at = putRequestHead(bytes, out.length, correlation, deadlineMs);
  at = putArrayHeader(bytes, at, 7);
  at = putUnsigned(bytes, at, CommandKind.Renew);
  for (let absent = 0; absent < 4; absent += 1) at = putNil(bytes, at);
  at = putBinary(bytes, at, lease);
  out.length = putOptional(bytes, at, ttlMs);
}
