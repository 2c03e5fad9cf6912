/** The logged commands for sessions and leases. */

import {
  CAPACITY_MAX,
  METADATA_BYTES_MAX,
  NAME_SET_MAX,
  OWNER_BYTES_MAX,
  WAIT_UNLIMITED_MS,
} from '../limits.js';
import { type CommandDeclaration, type FieldAttributes, needed, optional } from './define.js';
import { EXPIRY, NAME, REQUEST_BYTES, revisionField, tokenField } from './fields.js';
import { FEATURE_LEVEL_PRIMITIVES, FEATURE_LEVEL_UNFINISHED, MODE_NAMES } from './primitives.js';
import { CHECKED_EPOCH, LOCK_NAME, PART, WITHIN } from './shards/commands.js';

const PRIMITIVE = { level: FEATURE_LEVEL_PRIMITIVES } as const;
/** Every version knows these positions. */
const RESERVED = { ...PRIMITIVE, isReserved: true } as const;
const UP_TO_GREATEST_TTL: Partial<FieldAttributes> = {
  range: (settings) => [0, settings.leaseTtlMsGreatest],
};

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
const UNFINISHED = optional(
  'unfinished',
  'bool',
  'true: the work may still be under way, so the lock delay follows as after an expiry',
  { level: FEATURE_LEVEL_UNFINISHED },
);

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
  optional('hold_ms_max', 'uint', 'the lease ends this long after the grant; 0 for never', {
    ...PRIMITIVE,
    from: 'holdMsMax',
  }),
  optional('best_effort', 'uint', '1 under a policy with best-effort fencing', {
    ...PRIMITIVE,
    from: 'isBestEffort',
    json: null,
  }),
] as const;

const CONVERSION = {
  ...PRIMITIVE,
  request: 'needed',
  fields: [
    LEASE,
    optional('token', 'uint', 'the lease’s present token, so that a late duplicate gets CONFLICT', {
      level: FEATURE_LEVEL_UNFINISHED,
      json: 'fencing_token',
    }),
  ],
  replyFields: [
    tokenField('the fencing token of the lease from now on'),
    revisionField('the revision of the change; 0 when the lease had that mode already'),
  ],
} as const;

const FEATURE_LEVEL_ACKNOWLEDGE = 13;
export const FEATURE_LEVEL_METADATA_ORDER = 13;

/** Renewals have no request id, so this number keeps a late one from undoing newer metadata. */
const METADATA_ORDER = optional(
  'metadata_order',
  'uint',
  'counts the changes of this lease’s metadata from 1; one below the highest so far is left out',
  { level: FEATURE_LEVEL_METADATA_ORDER, min: 1, max: 2 ** 32 - 1 },
);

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
    fields: [SESSION_TTL, PART],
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
    fields: [UNFINISHED],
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
    meaning:
      'Moves the leases of a session to a new one, each with a new id and token, and ends the ' +
      'old session. session_leases lists them.',
    ...PRIMITIVE,
    priority: 'high',
    request: 'free',
    session: 'needed',
    fields: [needed('secret', 'id', 'the secret of the session')],
    replyFields: SESSION_GRANT,
    http: { method: 'POST', path: '/v1/sessions/{session_id}/take-over', answer: 'TakeOver' },
  },
  Acquire: {
    number: 36,
    verb: 'lock',
    meaning:
      'Acquires a lock or a set. With wait_ms it queues until it is granted or WAIT_TIMEOUT.',
    request: 'needed',
    addsState: true,
    fields: [
      NAME,
      LEASE_TTL,
      optional(
        'wait_ms',
        'uint',
        `how long to queue, or ${WAIT_UNLIMITED_MS} for no limit; default: 0, try once`,
        { range: (settings) => [0, settings.waitMsGreatest] },
      ),
      optional('mode', 'uint', '0 exclusive (default), 1 shared, 2 semaphore', {
        ...RESERVED,
        neutral: 0,
        words: MODE_NAMES,
      }),
      optional('permits', 'uint', 'semaphore: how many to take; default: 1', RESERVED),
      optional(
        'capacity',
        'uint',
        'semaphore: the most permits that all holders may have together',
        {
          ...RESERVED,
          range: () => [1, CAPACITY_MAX],
        },
      ),
      optional(
        'expected_revision',
        'uint',
        'CONFLICT if the lock changed after it; needs wait_ms 0',
      ),
      optional('owner', 'bytes', 'who acquires, for deadlock detection; printable text', {
        ...RESERVED,
        min: 1,
        max: OWNER_BYTES_MAX,
      }),
      METADATA,
      optional('not_after', 'uint', 'cluster time after which a first attempt has no effect', {
        option: 'notAfterMs',
        range: (settings, nowMs) => [0, nowMs + settings.notAfterMsAhead],
      }),
      optional(
        'lock_delay_ms',
        'uint',
        'how long the lock stays unavailable after an expiry or unfinished end',
        {
          ...RESERVED,
          ...UP_TO_GREATEST_TTL,
        },
      ),
      optional('hold_ms_max', 'uint', 'the longest hold, over all renewals', {
        ...RESERVED,
        range: () => [1, 2 ** 32 - 1],
      }),
      optional(
        'accepts_hold_max',
        'bool',
        'true: the caller stops at the grant’s hold_ms_max; needed under a maximum hold',
        PRIMITIVE,
      ),
      optional('hold_ms_min', 'uint', 'how long the lock stays taken, even if released earlier', {
        ...PRIMITIVE,
        ...UP_TO_GREATEST_TTL,
      }),
      optional('ask_yield', 'bool', 'true: if it queues, ask the holders to give way', PRIMITIVE),
      optional('more_names', 'names', `up to ${NAME_SET_MAX - 1} more locks: all or none`, {
        ...PRIMITIVE,
        min: 1,
        max: NAME_SET_MAX - 1,
      }),
      CHECKED_EPOCH,
      WITHIN,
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
    fields: [
      LEASE,
      { ...LEASE_TTL, meaning: 'a new time to live; default: unchanged' },
      METADATA,
      METADATA_ORDER,
    ],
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
    fields: [
      LEASE,
      UNFINISHED,
      optional('unused', 'bool', 'true: no work was started, so the minimum hold does not apply', {
        level: FEATURE_LEVEL_UNFINISHED,
      }),
    ],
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
    fields: [
      needed('target', 'request', 'the request id of the wait', REQUEST_BYTES),
      LOCK_NAME,
      CHECKED_EPOCH,
    ],
    replyFields: [
      needed('cause', 'uint', 'the result code of the target', { from: 'cause' }),
      ...GRANT.map((field) => ({ ...field, isNeeded: false as const })),
    ],
    http: { method: 'DELETE', path: '/v1/requests/{request_id}', answer: 'Cancellation' },
  },
  Upgrade: {
    ...CONVERSION,
    number: 48,
    verb: 'lock',
    meaning: 'Makes the sole reader exclusive, with a new token. Otherwise LOCK_BUSY at once.',
    http: {
      method: 'POST',
      path: '/v1/leases/{lease_id}/upgrade',
      answer: 'Conversion',
      echoesPath: true,
    },
  },
  Downgrade: {
    ...CONVERSION,
    number: 49,
    verb: 'self',
    meaning:
      'Makes an exclusive lease shared, with the same token. No writer gets in between. ' +
      'Without the token, a late copy could undo a later upgrade, so HTTP requires it.',
    priority: 'high',
    http: {
      method: 'POST',
      path: '/v1/leases/{lease_id}/downgrade',
      answer: 'Conversion',
      echoesPath: true,
    },
  },
  Acknowledge: {
    number: 51,
    level: FEATURE_LEVEL_ACKNOWLEDGE,
    verb: 'self',
    meaning: 'Acknowledges results of a session without an acquire. It never adds to the state.',
    session: 'needed',
    isRepeatable: true,
    fields: [],
    replyFields: [],
    http: {
      method: 'POST',
      path: '/v1/sessions/{session_id}/acknowledge',
      answer: 'Acknowledgement',
      echoesPath: true,
      confirms: 'acknowledged',
    },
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
