/**
 * The options of an acquire and their validation. The ranges of TTLs and waits are replicated
 * settings, so the cluster checks those.
 */

import { types } from 'node:util';
import {
  CAPACITY_MAX,
  METADATA_BYTES_MAX,
  NAME_BYTES_MAX,
  NAME_BYTES_MIN,
  OWNER_BYTES_MAX,
  REQUEST_ID_BYTES_MAX,
  TRACE_ID_BYTES,
  WAIT_UNLIMITED_MS,
} from '../limits.js';
import { Commands } from '../schema/commands.js';
import type { FieldRow } from '../schema/define.js';
import type { Arguments } from '../wire/client/encode.js';
import { isPrintable, LONE_SURROGATE } from '../wire/msgpack/utf8.js';
import type { PackValue } from '../wire/msgpack/writer.js';
import { arrayOf, checkFlag, checkInteger, checkSignal, shown } from './arguments.js';
import { WAIT_DEFAULT_MS } from './bounds.js';
import { checkDeadline } from './call-options.js';
import { badRequest } from './errors.js';
import { optionOfField } from './field-options.js';
import { checkCombination, checkMode, checkSet, type KeptOptions } from './lease/kept-options.js';
import type { LockMode } from './row-views.js';
import type { Session } from './session/session.js';

/**
 * How to acquire one lock. Times are in ms. An unknown option or a bad value fails with BAD_REQUEST
 * before anything is sent. The ranges of `ttlMs` and `waitMs` are the defaults of the cluster's
 * settings.
 */
export interface AcquireOptions {
  /** TTL of the lease, 1,000 … 86,400,000 unless a policy says otherwise; default 30,000. */
  readonly ttlMs?: number;
  /**
   * How long to wait in the queue, 0 … 3,600,000; default 10,000. 0: try once. Infinity: wait
   * without a limit, also for a cluster that is down.
   */
  readonly waitMs?: number;
  /** Until when the request must be decided or queued, 1 … 60,000; default 10,000. */
  readonly deadlineMs?: number;
  /** Shown beside the lease, at most 1,024 bytes. */
  readonly metadata?: Uint8Array | string;
  /**
   * The session that keeps the lease. Absent: one session that the client opens for itself and
   * shares among all such acquires. null: no session, the lease is renewed by a loop of its own.
   */
  readonly session?: Session | null;
  /**
   * A request id, 1 … 64 bytes, to learn the outcome of an attempt after a crash. Only with
   * `session: null`; otherwise the client chooses.
   * - Never give two workers the same id. Both would get the same lease and token.
   * - A repeat gets STALE_LEASE if the lease has ended by then.
   * - Repeat it in another process only after the first client has exited or closed, because that
   *   client may still release the lease.
   * - The wait is a single request, which never joins the queue again.
   */
  readonly requestId?: string;
  /**
   * Cluster time after which a first arrival has no effect, at most an hour ahead. Only with
   * `session: null`. The wait never joins the queue again. With shards, choose one with
   * `client.shard(name)`, and retry at that shard even if the lock has moved.
   */
  readonly notAfterMs?: number;
  /** Refuse with CONFLICT if the lock was granted or ended after this revision. Tries once. */
  readonly expectedRevision?: number;
  /** Default: exclusive. Readers that come after a waiting writer wait behind it. */
  readonly mode?: LockMode;
  /** Semaphore: how many permits to take, 1 … capacity; default 1. */
  readonly permits?: number;
  /** Semaphore: how many permits it has, 1 … 1,000,000. The least of all its holders counts. */
  readonly capacity?: number;
  /**
   * Who acquires, for deadlock detection: 1 … 128 bytes without control characters. Absent: that of
   * the enclosing withLock or withOwner, if any. null: none.
   */
  readonly owner?: string | null;
  /**
   * How long the lock stays unavailable after this lease ends while its work may be under way, at
   * most 86,400,000. The default is 0.
   */
  readonly lockDelayMs?: number;
  /**
   * The longest hold over all renewals, 1 … 2^32 − 1. The lease is lost before it is over. By
   * default there is no limit.
   */
  readonly holdMsMax?: number;
  /**
   * The lock stays taken this long after the grant, also if the lease ends earlier. It is at most
   * 86,400,000, and 0 by default.
   */
  readonly holdMsMin?: number;
  /** True: if the acquire has to wait, the `yieldSignal` of the holders aborts. */
  readonly askYield?: boolean;
  /** W3C trace id, 16 bytes, to find the acquire in traces and audit. Default: that of the span. */
  readonly traceId?: Uint8Array;
  /**
   * True: inside withLock of the same name, in the same async context, enter again and count.
   * Rejects MODE_MISMATCH unless the held lease covers the mode, holds and lock delay.
   * Concurrent calls inside that withLock take turns, within their `waitMs`.
   * Absent or false: another acquire of the same name waits for the first, also in one process.
   *
   * It also rejects BAD_REQUEST if the lease lacks one of the names, and CONFLICT if it was granted
   * after `expectedRevision`. `ttlMs`, `session` and `metadata` apply only if the call has to
   * acquire the lock.
   */
  readonly reentrant?: boolean;
  /**
   * True: `lease.detach()` can pass the lease to another process. It takes a session of its own,
   * and so excludes `session`, and also `owner` and `reentrant`.
   */
  readonly detachable?: boolean;
  /**
   * Cancels the acquire. Exactly one of granted or cancelled: a grant that won is given back. If
   * the cancel has no answer after 1.5 s, the call rejects UNKNOWN_OUTCOME, and the cancel goes on
   * in the background.
   */
  readonly signal?: AbortSignal | null | undefined;
}

/** How to acquire permits of a semaphore. */
export interface SemaphoreOptions extends AcquireOptions {
  /** Takes permits instead of the whole lock. */
  readonly mode: 'semaphore';
  /** How many permits it has, 1 … 1,000,000. The least of this and all holders' counts. */
  readonly capacity: number;
}

/** An acquire that passed the checks. null: absent on the wire. */
export class AcquirePlan {
  readonly name: string;
  /** The distinct names of acquireAll or withLocks. The first is `name`. */
  readonly names: readonly string[] | undefined;
  readonly keptOptions: KeptOptions;
  readonly ttlMs: number | null;
  readonly waitMs: number;
  readonly deadlineMs: number;
  /** How much being queued extends the deadline, in ms. */
  readonly extensionMs: number;
  /** The fields of the operation; `waitMs` has its default. */
  readonly fields: Arguments<typeof Commands.Acquire>;
  readonly requestId: string | null;
  readonly traceId: Uint8Array | null;
  readonly signal: AbortSignal | undefined;
  readonly isReentrant: boolean;
  /** The locks that the caller keeps until this acquire has ended, as far as they are known. */
  declare readonly enclosing?: readonly string[];
  /** All copies of a plan share this. */
  readonly progress: AcquireProgress = new AcquireProgress();

  constructor(checked: Omit<AcquirePlan, 'extensionMs' | 'progress'>) {
    this.name = checked.name;
    this.names = checked.names;
    this.keptOptions = checked.keptOptions;
    this.ttlMs = checked.ttlMs;
    this.waitMs = checked.waitMs;
    this.deadlineMs = checked.deadlineMs;
    this.extensionMs = checked.waitMs;
    this.fields = checked.fields;
    this.requestId = checked.requestId;
    this.traceId = checked.traceId;
    this.signal = checked.signal;
    this.isReentrant = checked.isReentrant;
  }
}

/** What the requests of one acquire have come to so far. */
export class AcquireProgress {
  /** How many of them were queued. */
  queued = 0;
  /** Resolves when the last request with an unknown outcome is cancelled. */
  cancelled: Promise<void> | undefined = undefined;
}

const ENCODER = new TextEncoder();
const PRINTABLE_ASCII = /^[ -~]+$/;
const CONTROL = /\p{Cc}/u;

/** The fields of an acquire that are options. The client fills in the others. */
const OPTION_FIELDS: readonly FieldRow[] = Commands.Acquire.fields.filter(
  ({ name }) =>
    !['name', 'more_names', 'accepts_hold_max', 'checked_epoch', 'within'].includes(name),
);

const FIELD_BY_OPTION = new Map(OPTION_FIELDS.map((field) => [field.option, field]));

/** The names of AcquireOptions. */
export const ACQUIRE_OPTIONS: readonly string[] = [
  ...OPTION_FIELDS.map(({ option }) => option),
  ...['deadlineMs', 'session', 'requestId', 'traceId', 'reentrant', 'detachable', 'signal'],
];

/** The client also rejects a zero here, which could never be right. */
const POSITIVE = new Set(['ttl_ms', 'hold_ms_max', 'permits', 'capacity']);
const GREATEST = new Map([
  ['capacity', CAPACITY_MAX],
  ['hold_ms_max', 2 ** 32 - 1],
]);

/** Checks a value that a caller gives for a field of the schema. Throws BAD_REQUEST. */
export function checkField(field: FieldRow, value: unknown): PackValue {
  const { name, type, min, max, isNeeded } = field;
  if (value === undefined && !isNeeded) return null;
  if (name === 'wait_ms' && value === Number.POSITIVE_INFINITY) return WAIT_UNLIMITED_MS;
  if (name === 'mode') return checkMode(value) || null;
  if (name === 'owner') return checkOwner(value as string);
  if (type === 'uint') {
    return checkInteger(name, value, POSITIVE.has(name) ? 1 : min, GREATEST.get(name) ?? max);
  }
  // False is the default, so it is not sent.
  if (type === 'bool') return checkFlag(name, value) || null;
  if (name === 'metadata') return checkMetadata(value as string);
  if (value === '' && min === 0) return value;
  return (type === 'text' ? checkLine : checkText)(name, value as string, max);
}

/** Checks a lock name: 1 … 512 bytes of valid UTF-8 without control characters. */
export function checkName(name: unknown): string {
  if (typeof name !== 'string') throw badRequest('name', `name is ${typeof name}, wanted a string`);
  if (name.length <= NAME_BYTES_MAX && PRINTABLE_ASCII.test(name)) return name;
  if (LONE_SURROGATE.test(name)) throw badRequest('name', 'name has half a surrogate pair');
  const bytes = ENCODER.encode(name);
  if (bytes.length < NAME_BYTES_MIN || bytes.length > NAME_BYTES_MAX) {
    const wanted = `${NAME_BYTES_MIN} to ${NAME_BYTES_MAX}`;
    throw badRequest('name', `name has ${bytes.length} bytes, wanted ${wanted}`);
  }
  if (!isPrintable(bytes, 0, bytes.length)) {
    throw badRequest('name', 'name has control characters');
  }
  return name;
}

/** The distinct names in the given order. Throws BAD_REQUEST for none, or for a bad one. */
export function checkDistinctNames(call: string, given: readonly string[]): string[] {
  const names = arrayOf(given)?.map(checkName);
  if (names === undefined) {
    throw badRequest('names', `${call}: names is ${typeof given}, wanted an array`);
  }
  if (names.length === 0) throw badRequest('name', `${call} got no name`);
  return [...new Set(names)];
}

/** An owner, or null for none. Throws BAD_REQUEST `owner`. */
export function checkOwner(owner: string | null): string | null {
  return owner === null ? null : checkLine('owner', owner, OWNER_BYTES_MAX);
}

/** The first bytes of names, maybe none. Throws BAD_REQUEST `prefix`. */
export function checkPrefix(prefix: string | undefined): string {
  if (typeof prefix !== 'string') {
    throw badRequest('prefix', `prefix is ${typeof prefix}, wanted a string`);
  }
  if (LONE_SURROGATE.test(prefix)) throw badRequest('prefix', 'prefix has half a surrogate pair');
  const { length } = ENCODER.encode(prefix);
  if (CONTROL.test(prefix)) throw badRequest('prefix', 'prefix has control characters');
  if (length <= NAME_BYTES_MAX) return prefix;
  throw badRequest('prefix', `prefix has ${length} bytes, wanted at most ${NAME_BYTES_MAX}`);
}

/** A TTL in ms, or null when absent. Throws BAD_REQUEST `ttl_ms`. */
export function checkTtl(value: number | undefined): number | null {
  return value === undefined ? null : checkInteger('ttl_ms', value, 1);
}

/** A copy of the metadata as bytes, or null when absent. Throws BAD_REQUEST `metadata`. */
export function checkMetadata(value: Uint8Array | string | undefined): Uint8Array | null {
  if (value === undefined) return null;
  const bytes = typeof value === 'string' ? ENCODER.encode(value) : value;
  if (!types.isUint8Array(bytes)) {
    throw badRequest('metadata', `metadata is ${typeof value}, wanted a string or bytes`);
  }
  if (bytes.length <= METADATA_BYTES_MAX) return new Uint8Array(bytes);
  const message = `metadata has ${bytes.length} bytes, wanted at most ${METADATA_BYTES_MAX}`;
  throw badRequest('metadata', message);
}

/** A text of 1 to `bytesMax` bytes, or null when absent. Throws BAD_REQUEST `field`. */
export function checkText(
  field: string,
  value: string | undefined,
  bytesMax: number,
): string | null {
  if (value === undefined) return null;
  const name = optionOfField(field);
  if (typeof value !== 'string') {
    throw badRequest(field, `${name} is ${shown(value)}, wanted a string`);
  }
  if (LONE_SURROGATE.test(value)) throw badRequest(field, `${name} has half a surrogate pair`);
  const length = ENCODER.encode(value).length;
  if (length >= 1 && length <= bytesMax) return value;
  throw badRequest(field, `${name} has ${length} bytes, wanted 1 to ${bytesMax}`);
}

/** As checkText, for a text that operators read: it has no control characters. */
export function checkLine(
  field: string,
  value: string | undefined,
  bytesMax: number,
): string | null {
  const text = checkText(field, value, bytesMax);
  if (text === null || !CONTROL.test(text)) return text;
  throw badRequest(field, `${optionOfField(field)} has control characters`);
}

/** The value of an election as metadata. Throws BAD_REQUEST `metadata`. */
export function checkValue(value: string): string {
  if (typeof value === 'string') return value;
  throw badRequest('metadata', `value is ${shown(value)}, wanted a string`);
}

/** Checks a request id of the caller: 1 … 64 bytes. Throws BAD_REQUEST `request`. */
export function checkRequestId(value: string | undefined): string | null {
  return checkText('request', value, REQUEST_ID_BYTES_MAX);
}

function checkTrace(value: Uint8Array | undefined): Uint8Array | null {
  if (value === undefined) return null;
  if (!types.isUint8Array(value)) {
    throw badRequest('trace', `traceId is ${shown(value)}, wanted ${TRACE_ID_BYTES} bytes`);
  }
  if (value.length === TRACE_ID_BYTES) return new Uint8Array(value);
  throw badRequest('trace', `traceId has ${value.length} bytes, wanted ${TRACE_ID_BYTES}`);
}

/** An owner is refused: after a detach, the sender's next wait would look like a deadlock. */
function checkDetachable({ session, owner, reentrant }: AcquireOptions): void {
  if (session === undefined && owner == null && !reentrant) return;
  throw badRequest('detachable', 'detachable cannot be combined with session, owner or reentrant');
}

/**
 * Checks an acquire whose options checkOptions has copied. Throws BAD_REQUEST that names the
 * option; nothing was sent.
 */
export function planAcquire(
  name: string,
  options: AcquireOptions,
  names?: readonly string[],
): AcquirePlan {
  const requestId = checkRequestId(options.requestId);
  // V8 never allocates an empty literal in the old generation (see `Call`).
  const given: Record<string, PackValue> = {};
  given['name'] = checkName(name);
  for (const option in options) {
    const field = FIELD_BY_OPTION.get(option);
    const value = options[option as keyof AcquireOptions];
    if (field !== undefined && value !== undefined) given[field.key] = checkField(field, value);
  }
  const { notAfterMs = null, expectedRevision = null } = options;
  if (options.session !== null && (requestId !== null || notAfterMs !== null)) {
    const field = requestId === null ? 'not_after' : 'request';
    throw badRequest(field, 'requestId and notAfterMs go with `session: null` only');
  }
  if (checkFlag('detachable', options.detachable)) checkDetachable(options);
  const waitMs = options.waitMs ?? (expectedRevision === null ? WAIT_DEFAULT_MS : 0);
  given['waitMs'] ??= waitMs;
  if (expectedRevision !== null && waitMs > 0) {
    throw badRequest('expected_revision', 'expectedRevision goes with waitMs 0 only');
  }
  const keptOptions = checkCombination(options, waitMs);
  if (options.holdMsMax !== undefined) given['acceptsHoldMax'] = true;
  if (names !== undefined && names.length > 1) {
    checkSet(names, keptOptions.mode);
    given['moreNames'] = names.slice(1);
  }
  return new AcquirePlan({
    name,
    names,
    keptOptions,
    ttlMs: options.ttlMs ?? null,
    waitMs,
    deadlineMs: checkDeadline(options.deadlineMs),
    fields: given as AcquirePlan['fields'],
    requestId,
    traceId: checkTrace(options.traceId),
    signal: checkSignal(options.signal),
    isReentrant: checkFlag('reentrant', options.reentrant),
  });
}
