/**
 * The row of a span: one hold, wait or delay of one lock, as its history shows it. Like an event,
 * it has no lease id, so reading it permits nothing.
 */
import { defineRow, derived, element } from './define.js';
import { CLAIM, LOCK_NAME, PRINCIPAL } from './lock-rows.js';

export const SPAN_KINDS = ['hold', 'wait', 'delay'] as const;
export const SpanKind = { Hold: 0, Wait: 1, Delay: 2 } as const;
export type SpanKind = (typeof SpanKind)[keyof typeof SpanKind];

/** The cause of a span whose end lies where the history was not read. */
export const CAUSE_UNKNOWN = 'unknown';

const NULLABLE = { isNullable: true } as const;

export const SPAN_ROW = defineRow([
  element('kind', 'word', 'a delay keeps the lock taken after a hold', { words: SPAN_KINDS }),
  LOCK_NAME,
  element('fencing_token', 'uint', 'of the lease; 0 for a wait that got none', { key: 'token' }),
  element('revision', 'uint', 'the revision at which it began'),
  element('start_ms', 'uint', 'when it began, in ms since 1970 by the leader’s clock'),
  element('end_ms', 'uint', 'when it ended; null if it goes on, or `cause` is unknown', NULLABLE),
  derived('duration_ms', 'uint', 'from the start to the end, outages included', {
    ...NULLABLE,
    derive: ({ start_ms: start, end_ms: end }) =>
      end === null ? null : Math.max(0, Number(end) - Number(start)),
  }),
  element(
    'cause',
    'string',
    'how it ended, such as released, expired, granted or wait_timeout; null if it goes on',
    NULLABLE,
  ),
  element('is_estimated', 'bool', 'true if a time was computed from cluster time'),
  PRINCIPAL,
  element('principal_name', 'string', 'the name that the principal had then', NULLABLE),
  element('session_id', 'id', 'its session', NULLABLE),
  element('client', 'string', 'the name of the process; needs the verb inventory', NULLABLE),
  ...CLAIM,
]);
