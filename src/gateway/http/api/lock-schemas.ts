/** The JSON Schemas of locks, events, explanations and elections. */
import { EVENT_ROWS } from '../../../schema/events.js';
import { EXPLAIN_CAUSES } from '../../../views/explain/lock.js';
import {
  COUNT,
  FENCING,
  FLAG,
  ID,
  listOf,
  METADATA,
  MODE,
  nullable,
  OPTIONS,
  object,
  PLACE,
  propertiesOf,
  ref,
  TEXT,
  TIME,
  withOptions,
} from './json-schema.js';

export const HOLDER = withOptions({
  fencing_token: COUNT,
  since: TIME,
  expires_at: TIME,
  expires_in_ms: COUNT,
  last_renewed: TIME,
  principal: COUNT,
  in_session: FLAG,
});

export const WAITER = withOptions({
  position: { ...COUNT, description: '1 is granted next' },
  place: PLACE,
  since: TIME,
  until: TIME,
  principal: COUNT,
});

/** What a page of a session's leases, and the answer of a take-over, have. */
export const SESSION_LEASES = {
  leases: listOf(
    withOptions({ lease_id: ID, names: listOf(TEXT), ttl_ms: COUNT, ...HOLDER.properties }),
  ),
  next_token: {
    ...nullable(COUNT),
    description: 'unless null, after_token of the remaining leases',
  },
};

/** The members of a lock that are absent where they do not apply. */
const USE = {
  capacity: COUNT,
  permits_taken: { ...COUNT, description: 'by holders and delays' },
  unavailable_until: { ...TIME, description: 'the cluster time at which its oldest delay ends' },
  delay: { enum: ['lock_delay', 'hold_ms_min'] },
  yield_requested: FLAG,
};
export const USE_NAMES = Object.keys(USE);

export const ROW = {
  name: TEXT,
  last_revision: { ...COUNT, type: ['integer', 'null'] },
  holder: { ...nullable(ref('Holder')), description: 'the oldest holder' },
  waiters: COUNT,
  fencing: FENCING,
  mode: { ...nullable(MODE), description: 'null without a holder, delay or capacity' },
  holder_count: COUNT,
  ...USE,
};

export const HOLDERS = { ...listOf(ref('Holder')), description: 'the oldest 100, oldest first' };

const OWNER = {
  session_id: { ...nullable(ID), description: 'null without a session or the verb inventory' },
  principal_name: { ...nullable(TEXT), description: 'null without a name or the verb audit' },
};

const FOUND_HOLDER = withOptions({ ...HOLDER.properties, ...OWNER });

export const FOUND_LOCK = object(
  {
    ...ROW,
    holder: nullable(FOUND_HOLDER),
    holders: { ...listOf(FOUND_HOLDER), description: 'only the oldest, unless a name was given' },
    queue: listOf(withOptions({ ...WAITER.properties, ...OWNER })),
  },
  USE_NAMES,
);

export const RULE = object({
  name: TEXT,
  is_prefix: FLAG,
  revision: COUNT,
  since: TIME,
  principal: COUNT,
  asked_by: { type: ['string', 'null'] },
  reason: { type: ['string', 'null'] },
});

const EVENT_DETAILS = {
  ...propertiesOf(EVENT_ROWS.flatMap(({ place }) => place ?? [])),
  mode: { ...MODE, description: 'absent for a plain exclusive lease or wait' },
  ...OPTIONS,
  previous_token: { ...COUNT, description: 'the token that an upgrade or a take-over replaces' },
  unavailable_until: { ...TIME, description: 'the cluster time at which the lease’s delay ends' },
};

export const EVENT = object(
  {
    type: { enum: EVENT_ROWS.map(({ name }) => name) },
    revision: COUNT,
    name: TEXT,
    fencing_token: COUNT,
    place: COUNT,
    ...EVENT_DETAILS,
    cause: { type: ['string', 'null'] },
    principal: COUNT,
    cluster_time: TIME,
  },
  Object.keys(EVENT_DETAILS),
);

export const AUDIT_EVENT = object(
  {
    id: TEXT,
    schema: { const: 1 },
    ...EVENT.properties,
    log_index: COUNT,
    actor: COUNT,
    command: { type: ['string', 'null'] },
    request_id: { type: ['string', 'null'] },
    request_id_hex: TEXT,
    sequence: { type: ['integer', 'null'] },
    session_id: nullable(ID),
    trace_id: nullable(ID),
    asked_by: { type: ['string', 'null'] },
    reason: { type: ['string', 'null'] },
    refusals: COUNT,
    detail: { type: 'object', description: 'the fields of a change of access or settings' },
    principal_name: TEXT,
    actor_name: TEXT,
  },
  [
    'request_id_hex',
    'refusals',
    'detail',
    'principal_name',
    'actor_name',
    ...Object.keys(EVENT_DETAILS),
  ],
);

const EXPLAINED = {
  name: nullable(TEXT),
  cause: { enum: Object.keys(EXPLAIN_CAUSES) },
  says: { type: 'array', items: TEXT },
  frees: nullable(TEXT),
  fencing: ROW.fencing,
  holder: ROW.holder,
  holders: HOLDERS,
  mode: ROW.mode,
  holder_count: COUNT,
  ...USE,
  waiters: COUNT,
  queue: { type: 'array', items: ref('Waiter') },
  events: { type: 'array', items: ref('Event') },
  disabled: nullable(ref('Rule')),
  said: {
    type: 'array',
    items: object({
      revision: COUNT,
      command: { type: ['string', 'null'] },
      principal: COUNT,
      asked_by: { type: ['string', 'null'] },
      reason: { type: ['string', 'null'] },
    }),
  },
  request: nullable(
    object({
      state: { enum: ['done', 'queued', 'unknown', 'forgotten', 'session_gone'] },
      code: { type: ['string', 'null'] },
      place: { type: ['integer', 'null'] },
      fencing_token: { type: ['integer', 'null'] },
      revision: { type: ['integer', 'null'] },
    }),
  ),
  lease: nullable(
    object({
      state: { enum: ['held', 'overdue', 'ended', 'unknown'] },
      name: { type: ['string', 'null'] },
      fencing_token: { type: ['integer', 'null'] },
      expires_at: { type: ['integer', 'null'] },
      cause: { type: ['string', 'null'] },
      ended_revision: { type: ['integer', 'null'] },
    }),
  ),
  revision: COUNT,
  applied_index: COUNT,
  cluster_time: TIME,
};

export const EXPLANATION = object(EXPLAINED, USE_NAMES);

export const ELECTION = object(
  {
    name: TEXT,
    leader: nullable(
      object(
        {
          value: METADATA,
          value_base64: TEXT,
          fencing_token: COUNT,
          since: TIME,
          expires_at: TIME,
          expires_in_ms: COUNT,
        },
        ['value_base64'],
      ),
    ),
    candidates: COUNT,
    revision: COUNT,
    cluster_time: TIME,
  },
  [],
);
