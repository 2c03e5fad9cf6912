/** The logged commands for sessions and leases. */
import { METADATA_BYTES_MAX, OWNER_BYTES_MAX } from '../limits.js';
import { type CommandDeclaration, FEATURE_LEVEL_UNKNOWN, needed, optional } from './define.js';
import { EXPIRY, NAME, REQUEST_BYTES, revisionField, tokenField } from './fields.js';

const RESERVED = { level: FEATURE_LEVEL_UNKNOWN, isReserved: true, json: null } as const;

const METADATA = optional(
  'metadata',
  'bytes',
  `shown to readers; at most ${METADATA_BYTES_MAX} bytes`,
  {
    max: METADATA_BYTES_MAX,
  },
);
const SESSION_TTL = optional('ttl_ms', 'uint', 'time to live; default: the cluster’s setting', {
  range: (settings) => [settings.sessionTtlMsLeast, settings.sessionTtlMsGreatest],
});
const LEASE_TTL = optional('ttl_ms', 'uint', SESSION_TTL.meaning, {
  range: (settings) => [settings.leaseTtlMsLeast, settings.leaseTtlMsGreatest],
});
const LEASE = needed('lease', 'id', 'the lease', { json: 'lease_id' });

const SESSION_GRANT = [
  needed('session', 'id', 'the session', { from: 'id', json: 'session_id' }),
  needed('secret', 'id', 'attaches the session to another connection', { from: 'secret' }),
  ...EXPIRY,
] as const;

const GRANT = [
  needed('lease', 'id', 'proof of ownership; keep it secret', { from: 'id', json: 'lease_id' }),
  tokenField('the fencing token; pass it to the resource that the lock protects'),
  revisionField('the revision of the grant'),
  ...EXPIRY,
] as const;

export const LOCK_COMMANDS = {
  SessionOpen: {
    number: 32,
    verb: 'lock',
    meaning: 'Opens a session. One renewal keeps all its leases alive, and they end with it.',
    request: 'free',
    session: 'forbidden',
    addsState: true,
    fields: [SESSION_TTL, METADATA],
    replyFields: SESSION_GRANT,
    http: { method: 'POST', path: '/v1/sessions', answer: 'Session' },
  },
  SessionRenew: {
    number: 33,
    verb: 'lock',
    meaning: 'Renews a session and all its leases.',
    session: 'needed',
    priority: 'high',
    isRepeatable: true,
    fields: [SESSION_TTL],
    replyFields: EXPIRY,
    http: {
      method: 'POST',
      path: '/v1/sessions/{session_id}/renew',
      answer: 'SessionTerm',
      echoesPath: true,
    },
  },
  SessionClose: {
    number: 34,
    verb: 'self',
    meaning: 'Ends a session, cancels its waits and releases its leases.',
    session: 'needed',
    priority: 'high',
    fields: [],
    replyFields: [],
    http: {
      method: 'DELETE',
      path: '/v1/sessions/{session_id}',
      answer: 'SessionEnd',
      echoesPath: true,
      confirms: 'closed',
    },
  },
  SessionTakeOver: {
    number: 35,
    verb: 'lock',
    meaning: 'Reserved. Every node rejects it.',
    request: 'free',
    session: 'needed',
    fields: [needed('secret', 'id', 'the secret of the session')],
    replyFields: SESSION_GRANT,
  },
  Acquire: {
    number: 36,
    verb: 'lock',
    meaning: 'Acquires a lock. With wait_ms it queues until it is granted or WAIT_TIMEOUT.',
    request: 'needed',
    addsState: true,
    fields: [
      NAME,
      LEASE_TTL,
      optional('wait_ms', 'uint', 'how long to queue; default: 0, try once', {
        range: (settings) => [0, settings.waitMsGreatest],
      }),
      optional('mode', 'uint', '0 exclusive; other values are reserved', {
        ...RESERVED,
        neutral: 0,
      }),
      optional('permits', 'uint', 'reserved', RESERVED),
      optional('capacity', 'uint', 'reserved', RESERVED),
      optional(
        'expected_revision',
        'uint',
        'CONFLICT if the lock changed after it; needs wait_ms 0',
      ),
      optional('owner', 'bytes', 'reserved', { ...RESERVED, min: 1, max: OWNER_BYTES_MAX }),
      METADATA,
      optional('not_after', 'uint', 'cluster time after which a first attempt has no effect', {
        option: 'notAfterMs',
        range: (settings, nowMs) => [0, nowMs + settings.notAfterMsAhead],
      }),
      optional('lock_delay_ms', 'uint', 'reserved', RESERVED),
      optional('hold_ms_max', 'uint', 'reserved', RESERVED),
    ],
    replyFields: GRANT,
    http: { method: 'POST', path: '/v1/locks/{name}/acquire', answer: 'Grant', echoesPath: true },
  },
  Renew: {
    number: 37,
    verb: 'lock',
    meaning: 'Renews one lease. It needs no request id.',
    priority: 'high',
    isRepeatable: true,
    fields: [LEASE, { ...LEASE_TTL, meaning: 'a new time to live; default: unchanged' }, METADATA],
    replyFields: [...EXPIRY, tokenField('the fencing token of the lease')],
    http: {
      method: 'POST',
      path: '/v1/leases/{lease_id}/renew',
      answer: 'Renewal',
      echoesPath: true,
    },
  },
  Release: {
    number: 38,
    verb: 'self',
    meaning: 'Ends a lease. A second release of the same lease also succeeds.',
    priority: 'high',
    fields: [LEASE],
    replyFields: [revisionField('the revision of the release')],
    http: {
      method: 'DELETE',
      path: '/v1/leases/{lease_id}',
      answer: 'Release',
      echoesPath: true,
      confirms: 'released',
    },
  },
  Cancel: {
    number: 39,
    verb: 'self',
    meaning: 'Cancels a wait. If the request was decided already, returns its result.',
    priority: 'high',
    fields: [needed('target', 'request', 'the request id of the wait', REQUEST_BYTES)],
    replyFields: [
      needed('cause', 'uint', 'the result code of the target', { from: 'cause' }),
      ...GRANT.map((field) => ({ ...field, isNeeded: false as const })),
    ],
    http: { method: 'DELETE', path: '/v1/requests/{request_id}', answer: 'Cancellation' },
  },
  KeepWaits: {
    number: 40,
    verb: 'lock',
    meaning: 'Keeps waits without a session alive.',
    isInternal: true,
    fields: [needed('places', 'array', 'the places of the waits')],
    replyFields: [],
  },
} as const satisfies Record<string, CommandDeclaration>;
