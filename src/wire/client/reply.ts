/**
 * Encodes replies: [correlation, code, cluster_time|nil, replay, field, ...]
 * (docs/reference/protocol.md). Encoding a lock machine outcome does not allocate.
 */

import { assert } from '../../collections/assert.js';
import type { Outcome } from '../../core/locks/outcome.js';
import type { LookupState } from '../../core/locks/queries/lookups.js';
import { COMMAND_ROWS, CommandKind } from '../../schema/commands.js';
import { FEATURE_LEVEL_FIRST, type FieldRow, type OutcomeSource } from '../../schema/define.js';
import { ErrorCode, errorRow, OutcomeCode } from '../../schema/errors.js';
import { QUEUED_FIELDS } from '../../schema/fields.js';
import type { ErrorReason } from '../../schema/reasons.js';
import type { OutBuffer } from '../msgpack/out-buffer.js';
import { decodeText } from '../msgpack/utf8.js';
import {
  HEADER_BYTES_MAX,
  highOf,
  INTEGER_BYTES_MAX,
  PACKED_ID_BYTES,
  type PackValue,
  putArrayHeader,
  putBinary,
  putBoolean,
  putHalves,
  putId,
  putNil,
  putOptional,
  putUnsigned,
  putUtf8,
  writeText,
  writeValue,
} from '../msgpack/writer.js';

/** An upper bound on an outcome's size without its blob: 14 integers, two ids and two headers. */
const OUTCOME_BYTES_MAX = 14 * INTEGER_BYTES_MAX + 2 * PACKED_ID_BYTES + 2 * HEADER_BYTES_MAX;
const HEAD_FIELDS = 4;

/**
 * Appends `outcome` as the reply to `correlation`. Its `code` and `kind` select the fields to
 * write. Its blob is copied.
 */
export function encodeOutcome(out: OutBuffer, correlation: number, outcome: Outcome): void {
  out.reserve(OUTCOME_BYTES_MAX + outcome.blob.length);
  const bytes = out.bytes;
  const writers = writersFor(outcome);
  let at = putArrayHeader(bytes, out.length, HEAD_FIELDS + writers.length);
  at = putUnsigned(bytes, at, correlation);
  out.length = putOutcome(bytes, at, outcome, writers);
}

/** Appends a refusal of the lock machine with a message, a retry time or `more` fields. */
export function encodeFieldRefusal(
  out: OutBuffer,
  correlation: number,
  outcome: Outcome,
  message: string | null,
  retryAfterMs: number,
  more: readonly PackValue[] = NO_DETAIL,
): void {
  const { code, entryTime, replay } = outcome;
  const retry = retryAfterMs < 0 ? null : retryAfterMs;
  const detail = [...detailOf(outcome), ...more];
  writeValue(out, [correlation, code, entryTime, replay, message, retry, ...detail]);
}

function detailOf(outcome: Outcome): PackValue[] {
  const { code, blob, token, holderSince, deadline, holderPrincipal, nameIndex } = outcome;
  if (code === OutcomeCode.LockBusy) {
    return [token, holderSince, deadline, holderPrincipal, blob, ...(nameIndex ? [nameIndex] : [])];
  }
  const hasNone = code === OutcomeCode.Conflict || code === OutcomeCode.WaitTimeout;
  return hasNone || code === ErrorCode.CrossShard ? [] : [decodeText(blob)];
}

type Writer = (bytes: Uint8Array, at: number, outcome: Outcome) => number;

const WRITERS: Record<OutcomeSource, Writer> = {
  id: putOutcomeId,
  secret: putSecret,
  token: putToken,
  revision: putRevision,
  deadline: putDeadline,
  holderSince: putSince,
  ttlMs: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.ttlMs),
  ahead: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.ahead),
  cause: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.cause),
  holderPrincipal: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.holderPrincipal),
  capacity: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.capacity),
  cycleLength: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.cycleLength),
  nameIndex: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.nameIndex),
  nextShard: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.nextShard),
  ownerShard: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.ownerShard),
  holdMsMax: putSince,
  isBestEffort: (bytes, at, outcome) => putUnsigned(bytes, at, outcome.isBestEffort ? 1 : 0),
  blob: (bytes, at, outcome) => putBinary(bytes, at, outcome.blob),
};

function writersOf(fields: readonly FieldRow[]): Writer[] {
  return fields.map(({ from, type }) => {
    assert(from !== null, 'a reply field of the lock machine names its source');
    return type === 'text' ? (bytes, at, { blob }) => putUtf8(bytes, at, blob) : WRITERS[from];
  });
}

/** The last fields of a grant, and a refusal's name_index, are left out while all of them are 0. */
interface Layout {
  readonly short: readonly Writer[];
  readonly full: readonly Writer[];
}

function layoutOf(head: readonly Writer[], fields: readonly FieldRow[]): Layout {
  const first = fields.filter(({ level }) => level === FEATURE_LEVEL_FIRST);
  return { short: [...head, ...writersOf(first)], full: [...head, ...writersOf(fields)] };
}

/** The commands whose CONFLICT has the holder. */
const SHOWS_HOLDER: readonly number[] = [
  CommandKind.ForceRelease,
  CommandKind.Upgrade,
  CommandKind.Downgrade,
];
/** The message and the retry time of a rejection by the lock machine are nil. */
const NO_DETAIL_WRITERS: readonly Writer[] = [putNil, putNil];
const NO_WRITERS: readonly Writer[] = [];
const QUEUED_WRITERS = writersOf(QUEUED_FIELDS);
const CAUSE_WRITERS = [WRITERS.cause];
const SUCCESS_LAYOUTS: (Layout | undefined)[] = [];
for (const { number, isLogged, replyFields } of COMMAND_ROWS) {
  if (isLogged) SUCCESS_LAYOUTS[number] = layoutOf(NO_WRITERS, replyFields);
}
const ERROR_LAYOUTS: (Layout | undefined)[] = [];
for (const code of Object.values(OutcomeCode)) {
  ERROR_LAYOUTS[code] = layoutOf(NO_DETAIL_WRITERS, errorRow(code).detail);
}

/** One writer for each field after the head. */
function writersFor(outcome: Outcome): readonly Writer[] {
  const { code, kind, cause, token } = outcome;
  if (code === OutcomeCode.Queued) return QUEUED_WRITERS;
  if (code === OutcomeCode.Conflict && !SHOWS_HOLDER.includes(kind)) return NO_DETAIL_WRITERS;
  const isOk = code === OutcomeCode.Ok;
  // A cancel returns the fields of a grant only when its target had been granted.
  const isGranted = cause === OutcomeCode.Ok && token !== 0;
  if (isOk && kind === CommandKind.Cancel && !isGranted) return CAUSE_WRITERS;
  const layout = isOk ? SUCCESS_LAYOUTS[kind] : ERROR_LAYOUTS[code];
  if (layout === undefined) return isOk ? NO_WRITERS : NO_DETAIL_WRITERS;
  const isFull = isOk ? outcome.holdMsMax !== 0 || outcome.isBestEffort : outcome.nameIndex !== 0;
  return isFull ? layout.full : layout.short;
}

/** Writes everything after the correlation. */
function putOutcome(
  bytes: Uint8Array,
  from: number,
  outcome: Outcome,
  writers: readonly Writer[],
): number {
  let at = putUnsigned(bytes, from, outcome.code);
  at = putEntryTime(bytes, at, outcome);
  at = putBoolean(bytes, at, outcome.replay);
  for (let field = 0; field < writers.length; field += 1) {
    at = (writers[field] as Writer)(bytes, at, outcome);
  }
  return at;
}

/* Numbers that can exceed 2^31 are passed as two 32-bit halves: see putHalves. */

function putToken(bytes: Uint8Array, at: number, outcome: Outcome): number {
  return putHalves(bytes, at, highOf(outcome.token), outcome.token | 0);
}

function putRevision(bytes: Uint8Array, at: number, outcome: Outcome): number {
  return putHalves(bytes, at, highOf(outcome.revision), outcome.revision | 0);
}

function putDeadline(bytes: Uint8Array, at: number, outcome: Outcome): number {
  return putHalves(bytes, at, highOf(outcome.deadline), outcome.deadline | 0);
}

function putEntryTime(bytes: Uint8Array, at: number, outcome: Outcome): number {
  return putHalves(bytes, at, highOf(outcome.entryTime), outcome.entryTime | 0);
}

function putSince(bytes: Uint8Array, at: number, outcome: Outcome): number {
  return putHalves(bytes, at, highOf(outcome.holderSince), outcome.holderSince | 0);
}

function putSecret(bytes: Uint8Array, at: number, outcome: Outcome): number {
  const first = outcome.secret0 | 0;
  const second = outcome.secret1 | 0;
  return putId(bytes, at, first, second, outcome.secret2 | 0, outcome.secret3 | 0);
}

function putOutcomeId(bytes: Uint8Array, at: number, outcome: Outcome): number {
  return putId(bytes, at, outcome.id0 | 0, outcome.id1 | 0, outcome.id2 | 0, outcome.id3 | 0);
}

const NO_DETAIL: readonly PackValue[] = [];

/** The detail of an error that names a field, has a reason, or both. */
export function fieldAndReason(
  field: string | null,
  reason: ErrorReason | null,
): readonly PackValue[] {
  if (reason !== null) return [field, reason];
  return field === null ? NO_DETAIL : [field];
}

/**
 * Appends a rejection that did not go through the log. `correlation` 0 makes it a notice to the
 * whole connection. `code` is an ErrorCode from 10 up, `message` null for the error table's,
 * `retryAfterMs` -1 for none, and `detail` the code's fields (BadRequest, Limit: the field name).
 */
export function encodeRefusal(
  out: OutBuffer,
  correlation: number,
  code: number,
  message: string | null = null,
  retryAfterMs = -1,
  detail: readonly PackValue[] = NO_DETAIL,
): void {
  out.reserve(HEADER_BYTES_MAX + 3 * INTEGER_BYTES_MAX);
  let at = putArrayHeader(out.bytes, out.length, HEAD_FIELDS + 2 + detail.length);
  at = putUnsigned(out.bytes, at, correlation);
  at = putUnsigned(out.bytes, at, code);
  at = putBoolean(out.bytes, putNil(out.bytes, at), false);
  out.length = message === null ? putNil(out.bytes, at) : at;
  if (message !== null) writeText(out, message);
  out.reserve(INTEGER_BYTES_MAX);
  out.length = putOptional(out.bytes, out.length, retryAfterMs);
  for (let index = 0; index < detail.length; index += 1) writeValue(out, detail[index]!);
}

/** Appends NOT_LEADER; `leaderId` 0 and an empty address when no leader is known. */
export function encodeNotLeader(
  out: OutBuffer,
  correlation: number,
  leaderId: number,
  address: string,
): void {
  encodeRefusal(out, correlation, ErrorCode.NotLeader, null, -1, [leaderId, address]);
}

/**
 * Appends a reply with any fields, off the hot path.
 * `code` is Ok or another number below 10; `clusterTime` -1 when there is none to give.
 */
export function encodeFields(
  out: OutBuffer,
  correlation: number,
  code: number,
  clusterTime: number,
  fields: readonly PackValue[],
): void {
  out.reserve(HEADER_BYTES_MAX + 3 * INTEGER_BYTES_MAX + 1);
  let at = putArrayHeader(out.bytes, out.length, HEAD_FIELDS + fields.length);
  at = putUnsigned(out.bytes, at, correlation);
  at = putUnsigned(out.bytes, at, code);
  at = putOptional(out.bytes, at, clusterTime);
  out.length = putBoolean(out.bytes, at, false);
  for (const field of fields) writeValue(out, field);
}

/**
 * Appends the reply to a lookup: state, then for done and queued the stored reply as an array
 * [code, cluster_time, replay, field, ...], else nil.
 */
export function encodeLookup(
  out: OutBuffer,
  correlation: number,
  clusterTime: number,
  state: LookupState,
  outcome: Outcome | null,
): void {
  encodeFields(out, correlation, OutcomeCode.Ok, clusterTime, [state, null]);
  if (outcome === null) return;
  out.length -= 1; // drop the nil placeholder for the stored reply
  out.reserve(OUTCOME_BYTES_MAX + outcome.blob.length);
  const writers = writersFor(outcome);
  const at = putArrayHeader(out.bytes, out.length, HEAD_FIELDS - 1 + writers.length);
  out.length = putOutcome(out.bytes, at, outcome, writers);
}
