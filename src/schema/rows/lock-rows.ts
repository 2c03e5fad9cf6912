/**
 * The rows of a lock, its holders and its waiters. They contain no lease ids, so reading a lock
 * does not permit releasing it.
 */
import { MODE_NAMES } from '../primitives.js';
import { defineRow, derived, element, entry, type Values, without } from './define.js';
import { OPTIONS } from './lease-options.js';

export const FENCING_NAMES = ['required', 'best-effort'] as const;
export const DELAY_NAMES = ['lock_delay', 'hold_ms_min'] as const;

export const LOCK_NAME = element('name', 'text', 'the name of the lock');
export const PRINCIPAL = element('principal', 'uint', 'the principal that it belongs to');
export const METADATA = element('metadata', 'bytes', 'the metadata that its client gave', {
  isNullable: true,
});
export const LAST_RENEWED = element('last_renewed', 'time', 'when it was last renewed itself', {
  key: 'renewedAt',
  view: 'lastRenewedMs',
});
export const EXPIRY = [
  element('expires_at', 'time', 'when it ends unless it is renewed', { key: 'deadline' }),
  derived('expires_in_ms', 'uint', 'the time that is left until then', {
    view: null,
    derive: (row, { nowMs }) => Math.max(0, Number(row['expires_at']) - nowMs),
  }),
] as const;
export const QUEUED = [
  element('place', 'uint', 'the revision at which it was queued; smaller is earlier, not a rank'),
  element('since', 'time', 'when it was queued'),
] as const;
export const UNTIL = element('until', 'time', 'when it runs out, or its session does');
export const READ_AT = derived('cluster_time', 'time', 'when the state was read', {
  isInJson: false,
  derive: (_row, { nowMs }) => nowMs,
});
/** How a holder or waiter ends. Its JSON has a mode even if it has no options. */
export const CLAIM = [
  METADATA,
  derived('mode', 'word', 'how it holds or wants the lock', {
    words: MODE_NAMES,
    view: null,
    derive: () => 'exclusive',
  }),
  ...OPTIONS.properties,
] as const;

/** Who is behind a holder or waiter. A caller gets these for its own principal's without a verb. */
const NAMES = [
  entry('client', 'string', 'the name of the process with its session; needs the verb inventory', {
    isForCaller: true,
  }),
  entry('principal_name', 'string', 'the name of its principal; needs the verb audit', {
    isForCaller: true,
  }),
] as const;

export const HOLDER_ROW = defineRow([
  element('fencing_token', 'uint', 'the fencing token of the lease', { key: 'token' }),
  element('since', 'time', 'when it was granted'),
  ...EXPIRY,
  LAST_RENEWED,
  PRINCIPAL,
  element('in_session', 'bool', 'true if a session keeps it alive', {
    key: 'hasSession',
    view: 'inSession',
  }),
  ...CLAIM,
  ...NAMES,
]);

export const WAITER_ROW = defineRow([
  derived('position', 'uint', 'its rank in the queue; 1 is granted next', {
    view: null,
    derive: (_row, { index = 0 }) => index + 1,
  }),
  ...QUEUED,
  UNTIL,
  PRINCIPAL,
  ...CLAIM,
  ...NAMES,
]);

/** An ordinary exclusive lock has no entries. They follow from its one holder. */
export const LOCK_ROW = defineRow(
  [
    LOCK_NAME,
    element('last_revision', 'uint', 'the revision of its last grant or end; 0 for none', {
      key: 'revision',
    }),
    element('holder', 'row', 'the oldest holder', { of: HOLDER_ROW, isNullable: true }),
    element('waiters', 'uint', 'the number of waiters in the queue'),
    element('fencing', 'word', 'whether the resource must check this lock’s tokens', {
      words: FENCING_NAMES,
    }),
    entry('mode', 'word', 'how it is in use; null without a holder, delay or capacity', {
      words: MODE_NAMES,
      isNullable: true,
      isSparse: false,
      derive: ({ holder }) => holder && ((holder as Values)['mode'] ?? 'exclusive'),
    }),
    entry('capacity', 'uint', 'the least of the holders and delays, else the first waiter’s'),
    entry('permits_taken', 'uint', 'how many of them holders and delays have', {
      derive: ({ capacity }) => (capacity === undefined ? undefined : 0),
    }),
    entry('holder_count', 'uint', 'the number of holders', {
      isSparse: false,
      derive: ({ holder }) => (holder ? 1 : 0),
    }),
    entry('holders', 'rows', 'the oldest 100, oldest first; in a list of locks, only the oldest', {
      of: HOLDER_ROW,
      isSparse: false,
      derive: ({ holder }) => (holder ? [holder] : []),
    }),
    entry('unavailable_until', 'time', 'when its oldest delay is over'),
    entry('delay', 'word', 'the option that caused that delay', {
      words: DELAY_NAMES,
      isNullable: true,
    }),
    entry('yield_requested', 'bool', 'true while a waiter asks the holders to give way', {
      key: 'isYieldRequested',
      view: 'yieldRequested',
    }),
    element('queue', 'rows', 'the first waiters, in grant order; not in a list of locks', {
      of: WAITER_ROW,
      isTrailing: true,
    }),
    READ_AT,
  ],
  'use',
);

/** A lock as lists show it. The client's lists keep `holders`. */
export const LISTED_LOCK = without(LOCK_ROW, 'holders', 'queue');
export const LOCK_SUMMARY = without(LOCK_ROW, 'queue');

export const NAME_OR_PREFIX = [
  element('name', 'text', 'the name of a lock, or a prefix of names'),
  element('is_prefix', 'bool', 'true if the name is a prefix'),
] as const;

/** The rule that disables a lock. */
export const RULE_ROW = defineRow([
  ...NAME_OR_PREFIX,
  element('revision', 'uint', 'the revision at which it was made'),
  element('since', 'time', 'when it was made'),
  element('principal', 'uint', 'the principal that made it'),
  element('asked_by', 'text', 'the name that the operator gave', {
    key: 'actor',
    isNullable: true,
  }),
  element('reason', 'text', 'the reason that the operator gave', { isNullable: true }),
]);
