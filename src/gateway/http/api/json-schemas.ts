/** The JSON Schemas of all responses. A test validates every response of a node against them. */
import { Commands } from '../../../schema/commands.js';
import { ERROR_ROWS, ErrorCode, errorRow } from '../../../schema/errors.js';
import { ACCESS_SCHEMAS, NEW_TOKEN } from './access-schemas.js';
import {
  inventoryPage,
  LISTED_CONNECTION,
  LISTED_SESSION,
  LISTED_WAIT,
  LISTED_WATCH,
  SCRUB,
  STATUS,
} from './admin-schemas.js';
import {
  COUNT,
  FLAG,
  flatSchema,
  ID,
  nullable,
  object,
  PLACE,
  type Properties,
  propertiesOf,
  ref,
  type Schema,
  TEXT,
  TIME,
} from './json-schema.js';
import {
  AUDIT_EVENT,
  ELECTION,
  EVENT,
  EXPLANATION,
  HOLDER,
  ROW,
  RULE,
  WAITER,
} from './lock-schemas.js';
import { ROUTES } from './routes.js';

const READ_POINT = {
  revision: COUNT,
  applied_index: COUNT,
  cluster_time: TIME,
  age_ms: COUNT,
};

const GRANT = propertiesOf(Commands.Acquire.replyFields);
const FORCED = propertiesOf(Commands.ForceRelease.replyFields);

const ERROR = object({
  error: {
    type: 'object',
    properties: {
      code: { enum: [...ERROR_ROWS.map((row) => row.code), 'NOT_FOUND', 'METHOD_NOT_ALLOWED'] },
      message: TEXT,
      retryable: FLAG,
      outcome: { enum: ['none', 'applied', 'unknown'] },
      field: TEXT,
      retry_after_ms: COUNT,
      holder: nullable(
        object(propertiesOf(errorRow(ErrorCode.LockBusy).detail), ['metadata_base64']),
      ),
      leader: nullable(object({ node_id: COUNT, address: TEXT })),
      cause: TEXT,
      ended_revision: COUNT,
      oldest_revision: COUNT,
      revision: COUNT,
      cluster_time: TIME,
      request_id: TEXT,
    },
    required: ['code', 'message', 'retryable', 'outcome'],
    additionalProperties: false,
  },
});

/** The responses that are more than the flat fields of a reply. */
const STRUCTURED: Properties = {
  Holder: HOLDER,
  Waiter: WAITER,
  LockRow: object(ROW),
  Lock: object(
    {
      ...ROW,
      queue: { type: 'array', items: ref('Waiter') },
      disabled: nullable(ref('Rule')),
      grace_ms_left: { ...COUNT, description: 'after a restore: nothing is granted for this long' },
      ...READ_POINT,
    },
    ['age_ms', 'grace_ms_left'],
  ),
  Rule: RULE,
  LockPage: object(
    {
      locks: { type: 'array', items: ref('LockRow') },
      next_cursor: { type: ['string', 'null'] },
      ...READ_POINT,
    },
    ['age_ms'],
  ),
  Lookup: object(
    {
      request_id: TEXT,
      state: { enum: ['done', 'queued', 'unknown', 'forgotten'] },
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
  Election: ELECTION,
  Event: EVENT,
  Explanation: EXPLANATION,
  AuditEvent: AUDIT_EVENT,
  AuditPage: object({
    events: { type: 'array', items: ref('AuditEvent') },
    next_revision: COUNT,
    oldest_revision: COUNT,
    revision: COUNT,
    cluster_id: ID,
    cluster_time: TIME,
  }),
  SessionPage: inventoryPage('sessions', LISTED_SESSION),
  WaitPage: inventoryPage('waits', LISTED_WAIT),
  ConnectionPage: inventoryPage('connections', LISTED_CONNECTION),
  WatchPage: inventoryPage('watches', LISTED_WATCH),
  ...ACCESS_SCHEMAS,
  Transfer: object({ node_id: COUNT, asked: { const: true } }),
  Status: STATUS,
  Scrub: SCRUB,
  Live: object({ live: { const: true }, node: COUNT }),
  Ready: object({
    ready: FLAG,
    node: COUNT,
    role: TEXT,
    leader_id: COUNT,
    age_ms: COUNT,
    reason: TEXT,
  }),
  Error: ERROR,
};

/** Members of flat responses that the schema of the command does not describe. */
const REFINEMENTS: Readonly<Record<string, Properties>> = {
  NewToken: NEW_TOKEN,
  Check: { verdict: { enum: ['current', 'stale'] } },
  Grant: {
    held: {
      ...nullable(FLAG),
      description: 'false: a replay whose lease has ended; null: the check failed',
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

/** The components of the OpenAPI document, by name. */
export const HTTP_SCHEMAS: Properties = { ...flatSchemas(), ...STRUCTURED };
