/** All error codes. Their numbers, names and detail fields are on the wire for ever. */
import { type FieldRow, needed, numbersOf, optional, snakeCase } from './define.js';
import { HOLDER, revisionField } from './fields.js';
import { FEATURE_LEVEL_PRIMITIVES } from './primitives.js';

/** The lowest number that is an error. */
export const ERROR_CODE_MIN = 10;

/** Whether the operation took effect. */
export type ErrorOutcome = 'none' | 'applied' | 'unknown';

export interface ErrorRow<Value extends number = ErrorCode> {
  readonly number: Value;
  /** The public name, such as LOCK_BUSY. */
  readonly code: string;
  readonly meaning: string;
  /** True when the same request, with the same id, may succeed later. */
  readonly retryable: boolean;
  readonly outcome: ErrorOutcome;
  /** The HTTP status. */
  readonly status: number;
  /** The fields that follow the message and the retry time. */
  readonly detail: readonly FieldRow[];
}

function error<Value extends number>(
  number: Value,
  retry: 'retry' | 'final',
  outcome: ErrorOutcome,
  status: number,
  meaning: string,
  detail: readonly FieldRow[] = [],
): Omit<ErrorRow<Value>, 'code'> {
  return { number, meaning, retryable: retry === 'retry', outcome, status, detail };
}

const FIELD = [needed('field', 'text', 'the field or the limit concerned', { from: 'blob' })];
const NAME_INDEX = optional(
  'name_index',
  'uint',
  'the position of that lock in a set; default: 0',
  {
    level: FEATURE_LEVEL_PRIMITIVES,
    from: 'nameIndex',
  },
);

/** Decided by the lock machine. CONFLICT has its detail only as the reply to force_release. */
const MACHINE_ERRORS = {
  LockBusy: error(
    10,
    'retry',
    'none',
    409,
    'The lock is held or has waiters, and the request would not wait.',
    [...HOLDER, NAME_INDEX],
  ),
  WaitTimeout: error(11, 'retry', 'none', 408, 'The lock was not granted within wait_ms.'),
  Cancelled: error(
    12,
    'final',
    'none',
    409,
    'The wait was cancelled, or its session was closed, before it was granted.',
  ),
  Deadlock: error(
    13,
    'retry',
    'none',
    409,
    'Waiting would close a cycle of owners. Release a lock first.',
    [
      needed('cycle', 'text', 'a line of owner, tab and awaited lock for each step', {
        from: 'blob',
      }),
      needed('cycle_length', 'uint', 'the number of steps, which may exceed the lines', {
        from: 'cycleLength',
      }),
    ],
  ),
  Disabled: error(
    14,
    'final',
    'none',
    409,
    'An administrator disabled the lock for new acquires.',
    [revisionField('the revision since which the lock is disabled')],
  ),
  ModeMismatch: error(
    15,
    'final',
    'none',
    409,
    'The lock is in use with another mode, or below feature level 13 with another capacity.',
    [
      needed('capacity', 'uint', 'its capacity; 0 when it is no semaphore', { from: 'capacity' }),
      NAME_INDEX,
    ],
  ),
  SessionExpired: error(
    16,
    'final',
    'unknown',
    410,
    'The session has ended or never existed. This attempt had no effect; an earlier one with ' +
      'the same sequence may have had one.',
  ),
  StaleLease: error(17, 'final', 'none', 410, 'The lease has ended or never existed.', [
    needed('cause', 'uint', 'how the lease ended; 0 when unknown', { from: 'cause' }),
    revisionField('the revision at which it ended', 'ended_revision'),
  ]),
  RequestMismatch: error(
    18,
    'final',
    'none',
    409,
    'The request id was used before with other parameters.',
  ),
  RequestForgotten: error(
    19,
    'final',
    'unknown',
    410,
    'The request was answered and acknowledged before; its result is no longer kept.',
  ),
  Conflict: error(
    20,
    'final',
    'none',
    409,
    'The lock changed after the expected revision, or is held by another lease or under another ' +
      'fencing token than the one named.',
    HOLDER,
  ),
  Limit: error(21, 'retry', 'none', 429, 'A limit was reached; the field says which.', FIELD),
  DeadlinePassed: error(
    22,
    'final',
    'none',
    408,
    'The request arrived after its own deadline or its not_after.',
  ),
  BadRequest: error(
    23,
    'final',
    'none',
    400,
    'The request is malformed or out of range; the field says where.',
    FIELD,
  ),
  Forbidden: error(24, 'final', 'none', 403, 'The principal lacks the verb that this needs.'),
  StaleToken: error(25, 'final', 'none', 410, 'A guard has seen a newer fencing token.'),
  WrongShard: error(26, 'final', 'none', 421, 'Another shard must be asked about this lock.', [
    needed('shard', 'uint', 'the shard to ask: the owner, or in a detour the previous owner', {
      from: 'nextShard',
    }),
    needed('owner_shard', 'uint', 'the owner, as far as this shard knows', { from: 'ownerShard' }),
    needed('epoch', 'uint', 'the epoch of that knowledge', { from: 'revision' }),
    needed('checked_epoch', 'uint', 'to be passed on with a free-form id, unless it is 0', {
      from: 'token',
    }),
  ]),
};

/** Decided by a node without the log. Those from 60 on are decided by a client and never sent. */
const OTHER_ERRORS = {
  Unauthenticated: error(
    40,
    'final',
    'none',
    401,
    'No valid credentials, or a request before hello.',
  ),
  NotLeader: error(41, 'retry', 'none', 503, 'This node is not the leader.', [
    needed('node_id', 'uint', 'the leader; 0 when unknown'),
    needed('address', 'text', 'its client address'),
  ]),
  NoQuorum: error(
    42,
    'retry',
    'none',
    503,
    'No majority can be reached, so nothing was attempted.',
  ),
  Overloaded: error(
    43,
    'retry',
    'none',
    429,
    'A queue is full or too old. Retry after retry_after_ms.',
  ),
  UnknownOutcome: error(
    44,
    'retry',
    'unknown',
    504,
    'The operation was proposed and its result did not arrive in time. Retry with the same ' +
      'request id.',
  ),
  TooLarge: error(45, 'final', 'none', 413, 'A frame, an operation or a body exceeds its limit.'),
  UnsupportedVersion: error(
    46,
    'final',
    'none',
    400,
    'The node does not support the frame version, or the request needs a higher feature level. ' +
      'The message says which.',
  ),
  ShuttingDown: error(47, 'retry', 'none', 503, 'The node is stopping. Use another one.'),
  Compacted: error(
    48,
    'final',
    'none',
    410,
    'The revision is older than the history that the node keeps.',
    [
      needed('oldest_revision', 'uint', 'the oldest revision that is kept'),
      revisionField('the latest revision'),
    ],
  ),
  CrossShard: error(
    49,
    'final',
    'none',
    400,
    'The request needs more than one shard, or a shard that this client cannot reach.',
  ),
  NoSpace: error(
    50,
    'retry',
    'none',
    503,
    'Fewer than a majority of the nodes have free disk space, so nothing new is accepted. ' +
      'Leases can be renewed and released. Retry after retry_after_ms.',
  ),
  ShardMoving: error(
    51,
    'retry',
    'none',
    503,
    'The lock is moving to another shard, or its shard was restored and has not rejoined.',
  ),
  LeaseExpired: error(
    60,
    'final',
    'unknown',
    410,
    'The lease may have ended: its safe deadline passed without a renewal that was answered.',
  ),
  StaleTicket: error(
    61,
    'final',
    'none',
    410,
    'The ticket was already resumed, its lease has ended, or it belongs to another principal.',
  ),
};

/** The results of the lock machine. After Queued, the final result follows later. */
export const OutcomeCode = { Ok: 0, Queued: 1, ...numbersOf(MACHINE_ERRORS) } as const;
export type OutcomeCode = (typeof OutcomeCode)[keyof typeof OutcomeCode];

/** Every code of a reply. Watching marks one of the many replies to a watch. */
export const ErrorCode = { ...OutcomeCode, Watching: 2, ...numbersOf(OTHER_ERRORS) } as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/** All errors, in the order of their numbers. */
export const ERROR_ROWS: readonly ErrorRow[] = Object.entries({
  ...MACHINE_ERRORS,
  ...OTHER_ERRORS,
}).map(([key, row]) => ({ ...row, code: snakeCase(key).toUpperCase() }));

const BY_NUMBER = new Map<number, ErrorRow>(ERROR_ROWS.map((row) => [row.number, row]));

const UNKNOWN_ROW: ErrorRow = {
  ...error(
    ErrorCode.UnknownOutcome,
    'final',
    'unknown',
    500,
    'The node answered with a code that this build does not know.',
  ),
  code: 'UNKNOWN_OUTCOME',
};

/** The row of an error number, or a cautious one for a number that this version does not know. */
export function errorRow(number: number): ErrorRow {
  return BY_NUMBER.get(number) ?? UNKNOWN_ROW;
}

/** The public name of a code: OK, QUEUED, or that of the error. */
export function codeName(code: number): string {
  if (code === ErrorCode.Ok) return 'OK';
  return code === ErrorCode.Queued ? 'QUEUED' : errorRow(code).code;
}
