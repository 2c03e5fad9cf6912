/**
 * The rows of an event, as watches and the audit stream show it. They contain no lease id, secret
 * or token hash, so reading them permits nothing.
 */
import { hexOf, isBytes } from '../../collections/bytes.js';
import { commandName } from '../commands.js';
import { causeName, EVENT_TYPES, EventKind, eventType, JUMP_KINDS } from '../events.js';
import { defineRow, derived, element, entry, type Values } from './define.js';
import { EVENT_OPTIONS } from './lease-options.js';

/** The version of an audit event, for consumers that store it. */
export const AUDIT_SCHEMA = 1;

const WIRE_ONLY = { isInJson: false, view: null } as const;
const NULLABLE = { isNullable: true } as const;
const TRAILING = { isNullable: true, isSparse: true, isTrailing: true } as const;

/** Some events use `place` for another value. JSON has it under its own name too. */
function placeOf(kinds: readonly unknown[], convert: (place: unknown) => unknown = Number) {
  const derive = ({ kind, place }: Values) => (kinds.includes(kind) ? convert(place) : undefined);
  return { isSparse: true, view: null, derive } as const;
}
const { Disabled, Enabled, Fenced, Members, Grace } = EventKind;

export const EVENT_ROW = defineRow([
  derived('type', 'word', 'what happened', {
    words: EVENT_TYPES.map(({ name }) => name),
    derive: ({ kind }) => eventType(Number(kind))?.name ?? 'unknown',
  }),
  element('revision', 'uint', 'the revision of the event'),
  element('kind', 'uint', 'the number of its type', WIRE_ONLY),
  element('name', 'text', 'the lock or prefix; empty if the event has none'),
  element('fencing_token', 'uint', 'the fencing token concerned, or 0', { key: 'token' }),
  element('place', 'uint', 'the revision at which the waiter was queued, or 0; see also the type'),
  derived(
    'is_prefix',
    'bool',
    'true if the name is a prefix',
    placeOf([Disabled, Enabled], Boolean),
  ),
  derived('mark', 'uint', 'the highest token that the resource had seen', placeOf([Fenced])),
  derived('node_id', 'uint', 'the node that was added, promoted or removed', placeOf([Members])),
  derived('grace_ms_left', 'uint', 'what is left of the grace period', placeOf([Grace])),
  derived('previous_revision', 'uint', 'the revision before a jump', placeOf(JUMP_KINDS)),
  element('cause_number', 'uint', 'the number of its cause, or 0', { ...WIRE_ONLY, key: 'cause' }),
  derived('cause', 'string', 'how a lease ended, a result code, or a change of the membership', {
    ...NULLABLE,
    derive: (row) => causeName(Number(row['kind']), Number(row['cause_number'])),
  }),
  element('principal', 'uint', 'whose lease, wait or session it is; otherwise who asked'),
  element('cluster_time', 'time', 'the time of its log entry'),
  ...EVENT_OPTIONS.properties,
]);

/** An event together with the operation that caused it. */
export const AUDIT_ROW = defineRow([
  derived('id', 'string', 'cluster id and revision; the same for ever, and no other event’s', {
    derive: ({ revision }, { clusterId }) => `${clusterId}-${revision}`,
  }),
  derived('schema', 'uint', 'the version of this form', { derive: () => AUDIT_SCHEMA }),
  ...EVENT_ROW.properties,
  entry(
    'wall_time_ms',
    'uint',
    'the leader’s wall clock in ms since 1970, for information only; absent below feature level 10',
  ),
  element('log_index', 'uint', 'the index of its log entry'),
  element('actor', 'uint', 'the principal that caused it; 0 is the cluster, as for an expiry'),
  element('command_number', 'uint', 'the number of the command', { ...WIRE_ONLY, ...NULLABLE }),
  derived('command', 'string', 'the command that caused it; null if time did', {
    ...NULLABLE,
    // A note stands for the operation that it names.
    derive: ({ detail, command_number: number }) =>
      (detail as Values | undefined)?.['operation'] ?? commandName(number),
  }),
  element('request', 'request', 'its sequence or free-form id', { ...WIRE_ONLY, ...NULLABLE }),
  derived('request_id', 'string', 'its free-form id; the client shows bytes as `hex:` and digits', {
    ...NULLABLE,
    derive: ({ request }) => (typeof request === 'string' ? request : null),
  }),
  derived('request_id_hex', 'string', 'a free-form id that is not UTF-8', {
    isSparse: true,
    view: null,
    derive: ({ request }) => (isBytes(request) ? hexOf(request) : null),
  }),
  derived('sequence', 'uint', 'the sequence of the command in its session', {
    ...NULLABLE,
    derive: ({ request }) => (typeof request === 'number' ? request : null),
  }),
  element('session_id', 'id', 'its session, or the one that was expelled', NULLABLE),
  element('trace_id', 'id', 'the trace of the command', NULLABLE),
  element('asked_by', 'string', 'the name that the operator gave, or the kind of guard', NULLABLE),
  element('reason', 'string', 'the reason that the operator gave', NULLABLE),
  element('refusals', 'uint', 'how many stale tokens or attempts were refused', {
    ...NULLABLE,
    isSparse: true,
  }),
  element(
    'detail',
    'map',
    'the fields of a change of access or settings, by their names in HTTP; `operation`, ' +
      '`node_id` and `address` of a privileged read or a refused attempt; never a secret',
    TRAILING,
  ),
  element('principal_name', 'string', 'the name of the principal, if it has one', TRAILING),
  element('actor_name', 'string', 'the name of the actor, if it has one', TRAILING),
]);
