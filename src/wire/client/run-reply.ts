/**
 * The reply encoder of the fast path, for the grants and releases of a run. It writes the same
 * bytes as reply.ts, a word at a time.
 */

import type { Run } from '../../core/locks/runs/run.js';
import { OutcomeCode } from '../../schema/errors.js';
import type { OutBuffer } from '../msgpack/out-buffer.js';
import { highOf, INTEGER_BYTES_MAX, PACKED_ID_BYTES } from '../msgpack/writer.js';

/** Fixarray headers: the head plus five fields (grant), and the head plus one (release). */
const ARRAY_OF_9 = 0x99;
const ARRAY_OF_5 = 0x95;
const FALSE = 0xc2;
/** The header of a binary of 16 bytes. */
const ID_HEADER = 0xc4_10;

/** A grant has six integers, an id and three single bytes. */
const REPLY_BYTES_MAX = 6 * INTEGER_BYTES_MAX + PACKED_ID_BYTES + 3;

/** Appends the reply to the operation in `row`. `entryTime` is the cluster time of its entry. */
export function encodeRunReply(
  out: OutBuffer,
  correlation: number,
  entryTime: number,
  run: Run,
  row: number,
): void {
  out.reserve(REPLY_BYTES_MAX);
  const { view } = out;
  const isGrant = run.isGrant(row);
  view.setUint8(out.length, isGrant ? ARRAY_OF_9 : ARRAY_OF_5);
  let at = putHalves(view, out.length + 1, 0, correlation | 0);
  view.setUint8(at, OutcomeCode.Ok);
  at = putHalves(view, at + 1, highOf(entryTime), entryTime | 0);
  view.setUint8(at, FALSE);
  out.length = isGrant ? putGrant(view, at + 1, run, row) : putRelease(view, at + 1, run, row);
}

/** Kept separate: in a rare branch V8 does not inline highOf, and allocates its argument. */
function putRelease(view: DataView, at: number, run: Run, row: number): number {
  const revision = run.firstRevision + row;
  return putHalves(view, at, highOf(revision), revision | 0);
}

/** lease, token, revision, deadline, ttl. The revision of a grant is its token. */
function putGrant(view: DataView, from: number, run: Run, row: number): number {
  const { leaseIds } = run;
  view.setUint16(from, ID_HEADER);
  view.setInt32(from + 2, leaseIds[4 * row]!);
  view.setInt32(from + 6, leaseIds[4 * row + 1]!);
  view.setInt32(from + 10, leaseIds[4 * row + 2]!);
  view.setInt32(from + 14, leaseIds[4 * row + 3]!);
  const token = run.tokens[row]!;
  const deadline = run.deadlines[row]!;
  const tokenHigh = highOf(token);
  let at = putHalves(view, from + 18, tokenHigh, token | 0);
  at = putHalves(view, at, tokenHigh, token | 0);
  at = putHalves(view, at, highOf(deadline), deadline | 0);
  return putHalves(view, at, 0, run.ttlsMs[row]! | 0);
}

/** putHalves of writer.ts, through a view. */
function putHalves(view: DataView, at: number, high: number, low: number): number {
  if (high !== 0) {
    view.setUint8(at, 0xcf);
    view.setInt32(at + 1, high);
    view.setInt32(at + 5, low);
    return at + 9;
  }
  if (low >>> 16 !== 0) {
    view.setUint8(at, 0xce);
    view.setInt32(at + 1, low);
    return at + 5;
  }
  if (low >= 0x100) {
    view.setUint8(at, 0xcd);
    view.setUint16(at + 1, low);
    return at + 3;
  }
  if (low >= 0x80) {
    view.setUint16(at, 0xcc00 | low);
    return at + 2;
  }
  view.setUint8(at, low);
  return at + 1;
}
