/** The results of get, list and lookup, and their decoding from replies. */

import type { Reply } from '../wire/client/reply-decoder.js';
import { decodeText } from '../wire/msgpack/utf8.js';
import { bytesAt, errorOf, grantAt, listAt, numberAt, textAt } from './connection/reply.js';
import { ErrorCode, type HoldfastError } from './errors.js';
import { type LockMode, mapAt, optionsAt, type TermsView } from './terms.js';

/** A lock's holder. Times are cluster time in ms. */
export interface HolderView extends TermsView {
  readonly token: number;
  readonly sinceMs: number;
  readonly deadlineMs: number;
  readonly lastRenewedMs: number;
  readonly principal: number;
  readonly inSession: boolean;
  readonly metadata: Uint8Array | null;
}

/** A queued acquire. Times are cluster time in ms. */
export interface WaiterView extends TermsView {
  /** The revision at which it was queued. Smaller is earlier; it is not a position in the queue. */
  readonly place: number;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly principal: number;
  readonly metadata: Uint8Array | null;
}

/** One lock in a list. */
export interface LockSummary {
  readonly name: string;
  /** Revision of the last grant or end; 0 when the lock has no record. */
  readonly revision: number;
  /** The oldest holder; null when nobody holds. */
  readonly holder: HolderView | null;
  readonly holderCount: number;
  /** The oldest 100 holders. Lists and the snapshot of a prefix have only the oldest. */
  readonly holders: readonly HolderView[];
  /** How the lock is held or delayed; null when it is neither. */
  readonly mode: LockMode | null;
  /** Present for a semaphore: its permits, and how many of them holders and delays have. */
  readonly capacity?: number;
  readonly permitsTaken?: number;
  /** Present while an ended lease keeps the lock: why, and until which cluster time. */
  readonly delay?: 'lock_delay' | 'hold_ms_min';
  readonly unavailableUntilMs?: number;
  /** Present while a waiter asks the holders to give way. */
  readonly yieldRequested?: true;
  /** Waiters in the queue. */
  readonly waiters: number;
  /** Whether guards accept this lock's tokens. */
  readonly fencing: string;
  /** Cluster time of the state that was read, ms: compare the other times with it alone. */
  readonly clusterTimeMs: number;
}

/** The rule that disables a lock. */
export interface DisabledView {
  /** The lock, or the first bytes of its name. */
  readonly name: string;
  readonly isPrefix: boolean;
  /** Revision and cluster time since which. */
  readonly revision: number;
  readonly sinceMs: number;
  readonly principal: number;
  /** The operator's self-reported name, and the reason. */
  readonly actor: string;
  readonly reason: string;
}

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

/** Bytes, or null for nil. */
export function optionalBytesAt(fields: readonly unknown[], index: number): Uint8Array | null {
  return fields[index] === null ? null : bytesAt(fields, index);
}

/** Reads a holder row. */
export function holderOf(row: readonly unknown[]): HolderView {
  return {
    token: numberAt(row, 0),
    sinceMs: numberAt(row, 1),
    deadlineMs: numberAt(row, 2),
    lastRenewedMs: numberAt(row, 3),
    principal: numberAt(row, 4),
    inSession: row[5] === true,
    metadata: optionalBytesAt(row, 6),
    ...optionsAt(row, 7),
  };
}

type Use = Omit<LockSummary, 'name' | 'revision' | 'waiters' | 'fencing' | 'clusterTimeMs'>;

/** An ordinary exclusive lock has no map of its use, and the map leaves out what is 0 or empty. */
function useOf(row: readonly unknown[]): Use {
  const holder = row[2] === null ? null : holderOf(listAt(row, 2));
  const oldest = holder === null ? [] : [holder];
  const mode = holder === null ? null : (holder.mode ?? 'exclusive');
  const plain = { holder, holderCount: oldest.length, holders: oldest, mode };
  const use = mapAt(row, 6);
  if (use === undefined) return plain;
  const { holders, capacity, delay } = use;
  return {
    holder,
    holderCount: Number(use['holder_count'] ?? oldest.length),
    holders: Array.isArray(holders)
      ? holders.map((_, at) => holderOf(listAt(holders, at)))
      : oldest,
    mode: (use['mode'] as LockMode | undefined) ?? mode,
    ...(capacity !== undefined && {
      capacity: Number(capacity),
      permitsTaken: Number(use['permits_taken'] ?? 0),
    }),
    ...(delay !== undefined && {
      delay: delay as 'lock_delay' | 'hold_ms_min',
      unavailableUntilMs: Number(use['unavailable_until']),
    }),
    ...(use['yield_requested'] === true && { yieldRequested: true }),
  };
}

/** Reads name, revision, holder, waiters, fencing and use. */
export function summaryOf(row: readonly unknown[], clusterTimeMs: number): LockSummary {
  return {
    clusterTimeMs,
    name: nameAt(row, 0),
    revision: numberAt(row, 1),
    ...useOf(row),
    waiters: numberAt(row, 3),
    fencing: textAt(row, 4),
  };
}

function waiterOf(row: readonly unknown[]): WaiterView {
  return {
    place: numberAt(row, 0),
    sinceMs: numberAt(row, 1),
    untilMs: numberAt(row, 2),
    principal: numberAt(row, 3),
    metadata: optionalBytesAt(row, 4),
    ...optionsAt(row, 5),
  };
}

function disabledAt(fields: readonly unknown[], index: number): DisabledView | null {
  if (fields[index] == null) return null;
  const row = listAt(fields, index);
  return {
    name: textAt(row, 0),
    isPrefix: row[1] === true,
    revision: numberAt(row, 2),
    sinceMs: numberAt(row, 3),
    principal: numberAt(row, 4),
    actor: textAt(row, 5),
    reason: textAt(row, 6),
  };
}

/** Reads the answer to get: a row or nil, revision, applied index, age, rule, grants_from. */
export function lockViewOf(name: string, reply: Reply): LockView {
  const { fields, clusterTimeMs } = reply;
  const stateRevision = numberAt(fields, 1);
  const ageMs = fields[3] === null ? null : numberAt(fields, 3);
  const grace = fields[5] == null ? null : { graceMsLeft: numberAt(fields, 5) - clusterTimeMs };
  const rest = { stateRevision, ageMs, disabled: disabledAt(fields, 4), ...grace };
  const row = fields[0] === null ? [name, 0, null, 0, 'required', []] : listAt(fields, 0);
  const queue = listAt(row, 5);
  const waiters = queue.map((_, index) => waiterOf(listAt(queue, index)));
  return { ...summaryOf(row, clusterTimeMs), queue: waiters, ...rest };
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
  if (!(fields[0] instanceof Uint8Array) || typeof fields[1] !== 'number') return null;
  const { holdMsMax, isBestEffort, ...grant } = grantAt(fields, 0);
  return {
    ...grant,
    ...(holdMsMax > 0 && { holdMsMax }),
    ...(isBestEffort && { bestEffort: true }),
  };
}
