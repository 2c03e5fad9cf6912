/** The results of get, list and lookup, and their decoding from replies. */

import { isBytes } from '../collections/bytes.js';
import { LOCK_ROW, LOCK_SUMMARY, RULE_ROW } from '../schema/rows/lock-rows.js';
import { unusedLockRow } from '../views/lock-json.js';
import type { Reply } from '../wire/client/reply-decoder.js';
import { decodeText } from '../wire/msgpack/utf8.js';
import { bytesAt, errorOf, grantAt, listAt, numberAt, textAt } from './connection/reply.js';
import { ErrorCode, type HoldfastError } from './errors.js';
import { readRow } from './row-reader.js';
import type { DisabledView, LockSummary, WaiterView } from './row-views.js';

/** One lock with the first of its queue. */
export interface LockView extends LockSummary {
  readonly queue: readonly WaiterView[];
  /** The oldest rule that disables it; null: acquires are taken. */
  readonly disabled: DisabledView | null;
  /** Present only after a restore: nothing is granted for this long, ms. */
  readonly graceMsLeft?: number;
  /** Revision of the state that was read. */
  readonly stateRevision: number;
  /** Stale reads: ms since the node last learnt what is committed. null: linearizable. */
  readonly ageMs: number | null;
}

/** What became of a request id. `unknown`: never seen, or a free-form id past its retention. */
export type LookupView =
  | {
      readonly state: 'done';
      readonly error: HoldfastError | null;
      readonly grant: GrantView | null;
    }
  /** The place is that of WaiterView: who stands before it is in the queue of `get`. */
  | { readonly state: 'queued'; readonly place: number }
  | { readonly state: 'unknown' | 'forgotten' };

/** A grant as lookup shows it. */
export interface GrantView {
  readonly leaseId: Uint8Array;
  readonly token: number;
  readonly revision: number;
  readonly deadlineMs: number;
  readonly ttlMs: number;
  /** Present if the lease ends this long after its grant, whatever its renewals. */
  readonly holdMsMax?: number;
  /** Present under a policy with best-effort fencing. */
  readonly bestEffort?: true;
}

/** A name, which may come as text or as bytes. */
export function nameAt(fields: readonly unknown[], index: number): string {
  const value = fields[index];
  return typeof value === 'string' ? value : decodeText(bytesAt(fields, index));
}

/** Reads the lock rows at `index` of a list or of a watch's snapshot. */
export function summariesAt({ fields, clusterTimeMs: nowMs }: Reply, index: number): LockSummary[] {
  return listAt(fields, index).map((row) => readRow(LOCK_SUMMARY, row, { nowMs }));
}

/** Reads the answer to get: a row or nil, revision, applied index, age, rule, grants_from. */
export function lockViewOf(name: string, reply: Reply): LockView {
  const { fields, clusterTimeMs } = reply;
  const stateRevision = numberAt(fields, 1);
  const ageMs = fields[3] === null ? null : numberAt(fields, 3);
  const grace = fields[5] == null ? null : { graceMsLeft: numberAt(fields, 5) - clusterTimeMs };
  const disabled = fields[4] == null ? null : readRow<DisabledView>(RULE_ROW, fields[4]);
  const row = fields[0] === null ? unusedLockRow(name) : fields[0];
  const lock = readRow<LockView>(LOCK_ROW, row, { nowMs: clusterTimeMs });
  return { ...lock, stateRevision, ageMs, disabled, ...grace };
}

/** Fields of a stored reply before those of its code: code, cluster time, replay. */
const STORED_HEAD = 3;
/** Fields of a stored refusal before its details: message, retry time. */
const REFUSAL_HEAD = 2;

/** Reads the answer to lookup: state, and the stored reply for done and queued. */
export function lookupViewOf(fields: readonly unknown[]): LookupView {
  const state = textAt(fields, 0);
  if (state === 'queued') {
    const stored = listAt(fields, 1);
    return { state, place: numberAt(stored, STORED_HEAD) };
  }
  if (state === 'done') return doneOf(listAt(fields, 1));
  return { state: state === 'forgotten' ? 'forgotten' : 'unknown' };
}

function doneOf(stored: readonly unknown[]): LookupView {
  const code = numberAt(stored, 0);
  const rest = stored.slice(STORED_HEAD);
  if (code < ErrorCode.LockBusy) return { state: 'done', error: null, grant: grantViewOf(rest) };
  const reply: Reply = {
    correlation: 0,
    code,
    clusterTimeMs: numberAt(stored, 1),
    isReplay: true,
    fields: rest.slice(REFUSAL_HEAD),
    message: '',
    retryAfterMs: -1,
  };
  return { state: 'done', error: errorOf(reply, false), grant: null };
}

/** null for a request that was not an acquire: only a grant starts with a lease id and a token. */
function grantViewOf(fields: readonly unknown[]): GrantView | null {
  if (!isBytes(fields[0]) || typeof fields[1] !== 'number') return null;
  const { holdMsMax, isBestEffort, ...grant } = grantAt(fields, 0);
  return {
    ...grant,
    ...(holdMsMax > 0 && { holdMsMax }),
    ...(isBestEffort && { bestEffort: true }),
  };
}
