/** The JSON Schemas of all responses. A test validates every response of a node against them. */

import { Commands } from '../../../schema/commands.js';
import { ERROR_ROWS } from '../../../schema/errors.js';
import { HOLDER as HOLDER_FIELDS } from '../../../schema/fields.js';
import { ErrorReason } from '../../../schema/reasons.js';
import { AUDIT_ROW, AUDIT_SCHEMA, EVENT_ROW } from '../../../schema/rows/event-rows.js';
import {
  HOLDER_ROW,
  LISTED_LOCK,
  LOCK_ROW,
  RULE_ROW,
  WAITER_ROW,
} from '../../../schema/rows/lock-rows.js';
import { SPAN_ROW } from '../../../schema/rows/span-rows.js';
import { IMPAIRMENTS } from '../../../views/tolerance.js';
import { FEATURE_LEVEL_JUMP } from '../../../wire/disk/entry.js';
import { ACCESS_SCHEMAS, NEW_TOKEN } from './access-schemas.js';
import { inventoryPage, SCRUB, STATUS } from './admin-schemas.js';
import { HEALTH, TRAFFIC } from './health-schemas.js';
import {
  COUNT,
  FENCING,
  FLAG,
  flatSchema,
  ID,
  listOf,
  MODE,
  nullable,
  type ObjectSchema,
  object,
  openEnum,
  PLACE,
  type Properties,
  propertiesOf,
  ref,
  type Schema,
  TEXT,
  TIME,
} from './json-schema.js';
import {
  ELECTION,
  EXPLANATION,
  FOUND_LOCK,
  HISTORY,
  LAST_REVISION,
  SESSION_LEASES,
} from './lock-schemas.js';
import { addedAt } from './member-order.js';
import { FEATURE_LEVEL_HTTP_SEQUENCES } from './route.js';
import { namesShard, scopeOf } from './route-scopes.js';
import { ROUTES } from './routes.js';
import { rowSchema } from './row-schema.js';

const READ_POINT = {
  revision: COUNT,
  applied_index: COUNT,
  cluster_time: TIME,
  age_ms: COUNT,
};

const GRANT = { ...propertiesOf(Commands.Acquire.replyFields), fencing: FENCING };
const FORCED = propertiesOf(Commands.ForceRelease.replyFields);

const SEQUENCED = {
  sequence: addedAt(FEATURE_LEVEL_HTTP_SEQUENCES, {
    ...COUNT,
    description: 'if the request had one',
  }),
  session_id: addedAt(FEATURE_LEVEL_HTTP_SEQUENCES, { ...ID, description: 'that of the sequence' }),
};

const ERROR = object({
  error: {
    type: 'object',
    properties: {
      code: openEnum([...ERROR_ROWS.map((row) => row.code), 'NOT_FOUND', 'METHOD_NOT_ALLOWED']),
      message: TEXT,
      retryable: FLAG,
      outcome: { ...TEXT, enum: ['none', 'applied', 'unknown'] },
      field: TEXT,
      reason: openEnum(Object.values(ErrorReason)),
      retry_after_ms: COUNT,
      holder: nullable(object(propertiesOf(HOLDER_FIELDS), ['metadata_base64'])),
      name: { ...TEXT, description: 'LOCK_BUSY of an acquire: the lock that is busy' },
      name_index: { ...COUNT, description: 'for a set: that lock’s position, from 0' },
      unavailable_until: { ...TIME, description: 'LOCK_BUSY: the end of a delay or grace period' },
      capacity: { ...COUNT, description: 'MODE_MISMATCH: the lock’s; 0 when it is no semaphore' },
      cycle: {
        ...listOf(object({ owner: nullable(TEXT), name: nullable(TEXT) })),
        description: 'DEADLOCK: each owner and the lock it waits for; null for another principal’s',
      },
      cycle_length: COUNT,
      leader: nullable(object({ node_id: COUNT, address: TEXT })),
      shard: { ...TEXT, description: 'WRONG_SHARD: the shard to ask next' },
      addresses: { ...listOf(TEXT), description: 'its HTTP ports, as host:port' },
      owner_shard: { ...TEXT, description: 'the owner; another one than `shard` in a detour' },
      checked_epoch: { ...COUNT, description: 'to be passed on as ?checked_epoch=' },
      cause: TEXT,
      ended_revision: COUNT,
      oldest_revision: COUNT,
      revision: COUNT,
      cluster_time: TIME,
      request_id: TEXT,
      ...SEQUENCED,
    },
    required: ['code', 'message', 'retryable', 'outcome'],
  },
});

const SHARD = object({
  number: COUNT,
  name: TEXT,
  state: openEnum(['active', 'closed']),
  cluster_id: ID,
  addresses: listOf(TEXT),
  http: listOf(TEXT),
});
const SLOTS_BY_SHARD = { type: 'object', additionalProperties: COUNT };
const SHARDS = object(
  {
    shard: { ...TEXT, description: 'the shard that answers' },
    cluster_id: { ...ID, description: 'that shard’s cluster' },
    attached: { ...FLAG, description: 'false from a restore until the rejoin: it has no map' },
    shards: { ...listOf(SHARD), description: 'empty if no shard was ever added' },
    prefixes: listOf(object({ prefix: TEXT, slots: SLOTS_BY_SHARD })),
    lock: object({ name: TEXT, shard: TEXT, prefix: TEXT, slot: COUNT, epoch: COUNT }),
  },
  ['lock'],
);

/** The responses that are more than the flat fields of a reply. */
const STRUCTURED: Properties = {
  Holder: rowSchema(HOLDER_ROW),
  Waiter: rowSchema(WAITER_ROW),
  LockRow: rowSchema(LISTED_LOCK, LAST_REVISION),
  Lock: rowSchema(
    LOCK_ROW,
    {
      ...LAST_REVISION,
      disabled: nullable(ref('Rule')),
      grace_ms_left: { ...COUNT, description: 'after a restore: nothing is granted for this long' },
      ...READ_POINT,
    },
    ['age_ms', 'grace_ms_left'],
  ),
  Rule: rowSchema(RULE_ROW),
  LockPage: object(
    {
      locks: { type: 'array', items: ref('LockRow') },
      next_cursor: { type: ['string', 'null'] },
      ...READ_POINT,
    },
    ['age_ms'],
  ),
  SearchPage: object({
    locks: listOf(FOUND_LOCK),
    total: COUNT,
    offset: COUNT,
    previous_cursor: nullable(TEXT),
    next_cursor: nullable(TEXT),
    disabled: nullable(ref('Rule')),
    ...READ_POINT,
  }),
  Lookup: object(
    {
      request_id: TEXT,
      state: openEnum(['done', 'queued', 'unknown', 'forgotten']),
      code: TEXT,
      place: PLACE,
      session_id: ID,
      secret: ID,
      ...GRANT,
      ...FORCED,
      cluster_time: TIME,
    },
    ['code', 'place', 'session_id', 'secret', ...Object.keys({ ...GRANT, ...FORCED })],
  ),
  Cancellation: object(
    { request_id: TEXT, cancelled: FLAG, code: TEXT, ...GRANT, cluster_time: TIME },
    Object.keys(GRANT),
  ),
  Cancellations: object({
    results: {
      ...listOf({ type: 'object' }),
      description: 'for each request id, in order: a Cancellation or an Error',
    },
  }),
  SequenceCancellations: object({
    results: {
      ...listOf({ type: 'object' }),
      description: 'for each sequence, in order: a Cancellation or an Error',
    },
    statuses: { ...listOf(COUNT), description: 'the status of each result' },
  }),
  BatchResults: object({
    results: {
      ...listOf({ type: 'object' }),
      description: 'for each item, in order: a Grant, a Queued, a Release or an Error',
    },
    statuses: { ...listOf(COUNT), description: 'the status that each item would have had alone' },
  }),
  Queued: object({
    queued: { ...FLAG, const: true },
    place: PLACE,
    ahead: COUNT,
    request_id: TEXT,
    cluster_time: TIME,
  }),
  SessionLeases: object({ session_id: ID, ...SESSION_LEASES, cluster_time: TIME }),
  Election: ELECTION,
  Event: rowSchema(EVENT_ROW),
  Explanation: EXPLANATION,
  AuditEvent: rowSchema(AUDIT_ROW, { schema: { ...COUNT, const: AUDIT_SCHEMA } }),
  AuditPage: object({
    events: { type: 'array', items: ref('AuditEvent') },
    next_revision: COUNT,
    oldest_revision: COUNT,
    revision: COUNT,
    cluster_id: ID,
    events_left: addedAt(FEATURE_LEVEL_JUMP, COUNT),
    cluster_time: TIME,
  }),
  Span: rowSchema(SPAN_ROW, { shard: TEXT }, ['shard']),
  History: HISTORY,
  SessionPage: inventoryPage('sessions'),
  WaitPage: inventoryPage('waits'),
  ConnectionPage: inventoryPage('connections'),
  WatchPage: inventoryPage('watches'),
  Clients: object({
    clients: listOf(object({ session_id: ID, client_name: nullable(TEXT), address: TEXT })),
    node: COUNT,
  }),
  ...ACCESS_SCHEMAS,
  Transfer: object({ node_id: COUNT, asked: { ...FLAG, const: true } }),
  Status: STATUS,
  Health: HEALTH,
  Traffic: TRAFFIC,
  Scrub: SCRUB,
  Shards: SHARDS,
  Live: object({ live: { ...FLAG, const: true }, node: COUNT }),
  Ready: object(
    {
      ready: FLAG,
      node: COUNT,
      role: TEXT,
      leader_id: COUNT,
      age_ms: COUNT,
      reason: TEXT,
      term: { ...COUNT, description: 'the Raft term of this node, as in the header Holdfast-Term' },
      shard_number: { ...COUNT, description: 'the shard whose term that is; 0 without shards' },
      unreached_voters: {
        ...listOf(COUNT),
        description: 'the ids of the voters whose peer port this node cannot reach',
      },
      impairment: {
        ...nullable(TEXT),
        description: `why this node does not count: ${Object.keys(IMPAIRMENTS).join(', ')}`,
      },
      quorums: {
        ...nullable(listOf(listOf(COUNT))),
        description: 'at a serving leader, the ids of each majority that could carry on alone',
      },
      silent_followers: {
        ...listOf(COUNT),
        description: 'the ids of the followers that have just stopped answering this node',
      },
    },
    ['term', 'shard_number', 'unreached_voters', 'silent_followers', 'impairment', 'quorums'],
  ),
  Error: ERROR,
};

/** Members of flat responses that the schema of the command does not describe. */
const REFINEMENTS: Readonly<Record<string, Properties>> = {
  NewToken: NEW_TOKEN,
  Check: { verdict: { ...TEXT, enum: ['current', 'stale'] } },
  Conversion: { mode: MODE },
  TakeOver: SESSION_LEASES,
  Grant: {
    mode: MODE,
    names: listOf(TEXT),
    permits: COUNT,
    capacity: COUNT,
    fencing: FENCING,
    held: {
      ...nullable(FLAG),
      description: 'true, unless a replay in a session has ended (false) or was not checked (null)',
    },
  },
};

function flatSchemas(): Properties {
  const schemas: Record<string, Schema> = {};
  for (const route of ROUTES) {
    const { answer, command } = route;
    if (command === undefined || answer in STRUCTURED) continue;
    schemas[answer] ??= flatSchema(route, command, REFINEMENTS[answer]);
  }
  return schemas;
}

const ANSWERING_SHARD = {
  shard: {
    ...TEXT,
    description:
      'with shards: the one whose times, revisions, nodes and principal numbers these are',
  },
};
const SUMMED_SHARDS = {
  shards: { ...listOf(TEXT), description: 'with shards: those that the use covers' },
  missing_shards: { ...listOf(TEXT), description: 'with shards: those that could not be asked' },
};

const PENDING_SHARDS = {
  pending_shards: { ...listOf(TEXT), description: 'with shards: those that lack the change yet' },
};

const OTHER_PARTS = {
  other_parts: {
    ...listOf(object({ id: ID, secret: TEXT })),
    description: 'with shards: the sessions that a client has opened for this one in other shards',
  },
};

/** Adds the optional members by which an answer says what it covers. */
function withScopes(given: Properties): Properties {
  const schemas = { ...given };
  const add = (name: string, more: Properties): void => {
    const schema = schemas[name] as ObjectSchema;
    schemas[name] = { ...schema, properties: { ...schema.properties, ...more } };
  };
  for (const name of ['Event', 'Queued', 'LockRow']) add(name, ANSWERING_SHARD);
  for (const name of ['Grant', 'Queued', 'Cancellation']) add(name, SEQUENCED);
  for (const name of ['SessionLeases', 'TakeOver']) add(name, OTHER_PARTS);
  for (const route of ROUTES) if (scopeOf(route) === 'change') add(route.answer, PENDING_SHARDS);
  for (const route of ROUTES.filter((each) => each.answer !== '' && namesShard(each))) {
    add(route.answer, { ...ANSWERING_SHARD, ...(scopeOf(route) === 'sum' && SUMMED_SHARDS) });
  }
  return schemas;
}

/** The components of the OpenAPI document, by name. */
export const HTTP_SCHEMAS: Properties = withScopes({ ...flatSchemas(), ...STRUCTURED });
