/**
 * The fast path for encoding a grant or a successful release. It writes the same bytes as reply.ts,
 * a word at a time.
 */

import type { Outcome } from '../../core/locks/outcome.js';
import { CommandKind } from '../../schema/commands.js';
import { OutcomeCode } from '../../schema/errors.js';
import { highOf } from '../msgpack/writer.js';

/** Fixarray headers: the head plus five fields (grant), and the head plus one (release). */
const ARRAY_OF_9 = 0x99;
const ARRAY_OF_5 = 0x95;
const FALSE = 0xc2;
/** The header of a binary of 16 bytes. */
const ID_HEADER = 0xc4_10;

/** True for an outcome that putFastOutcome can write. */
export function isFastOutcome(outcome: Outcome): boolean {
  const { code, kind, replay } = outcome;
  if (outcome.holdMsMax !== 0 || outcome.isBestEffort) return false;
  const isLease = kind === CommandKind.Acquire || kind === CommandKind.Release;
  return isLease && code === OutcomeCode.Ok && !replay;
}

/**
 * Writes the reply at `from`, where the caller has reserved space, and returns the next position.
 */
export function putFastOutcome(
  view: DataView,
  from: number,
  correlation: number,
  outcome: Outcome,
): number {
  const isGrant = outcome.kind === CommandKind.Acquire;
  view.setUint8(from, isGrant ? ARRAY_OF_9 : ARRAY_OF_5);
  let at = putHalves(view, from + 1, 0, correlation | 0);
  view.setUint8(at, OutcomeCode.Ok);
  at = putHalves(view, at + 1, highOf(outcome.entryTime), outcome.entryTime | 0);
  view.setUint8(at, FALSE);
  return isGrant ? putGrant(view, at + 1, outcome) : putRelease(view, at + 1, outcome);
}

/** Kept separate: in a rare branch V8 does not inline highOf, and allocates its argument. */
function putRelease(view: DataView, at: number, outcome: Outcome): number {
  return putHalves(view, at, highOf(outcome.revision), outcome.revision | 0);
}

/** lease, token, revision, deadline, ttl. */
function putGrant(view: DataView, from: number, outcome: Outcome): number {
  view.setUint16(from, ID_HEADER);
  // Without `| 0`, V8 in Node 24 deoptimises on a word from 2^31 up and then allocates each one.
  view.setInt32(from + 2, outcome.id0 | 0);
  view.setInt32(from + 6, outcome.id1 | 0);
  view.setInt32(from + 10, outcome.id2 | 0);
  view.setInt32(from + 14, outcome.id3 | 0);
  let at = putHalves(view, from + 18, highOf(outcome.token), outcome.token | 0);
  at = putHalves(view, at, highOf(outcome.revision), outcome.revision | 0);
  at = putHalves(view, at, highOf(outcome.deadline), outcome.deadline | 0);
  return putHalves(view, at, highOf(outcome.ttlMs), outcome.ttlMs | 0);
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
