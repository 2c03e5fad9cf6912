/** The JSON Schemas of the status, the disk scrub and the inventory. */
import {
  COUNT,
  FLAG,
  ID,
  METADATA,
  nullable,
  object,
  PLACE,
  type Schema,
  TEXT,
  TIME,
  withOptions,
} from './json-schema.js';

const MEMBER = object({
  node_id: COUNT,
  address: TEXT,
  role: { enum: ['voter', 'learner'] },
  zone: nullable(TEXT),
  feature_level: { ...COUNT, description: 'as announced; 0 if not connected to this node' },
});

export const STATUS = object({
  node: COUNT,
  cluster_id: ID,
  role: { enum: ['follower', 'pre-candidate', 'candidate', 'leader'] },
  term: COUNT,
  leader: nullable(object({ node_id: COUNT, address: TEXT })),
  serving: FLAG,
  applied_index: COUNT,
  commit_index: COUNT,
  revision: COUNT,
  cluster_time: TIME,
  digest: object({ value: TEXT, index: COUNT }),
  feature_level: COUNT,
  grace_ms_left: { ...COUNT, description: 'after a restore: nothing is granted for this long' },
  members: { type: 'array', items: MEMBER },
  zone_majority: nullable(TEXT),
  tls: { enum: ['off', 'optional', 'required'] },
  certificate_expires: nullable(TEXT),
  plain_text_connections: COUNT,
  warnings: { type: 'array', items: TEXT },
  counters: { type: 'object', additionalProperties: { type: 'integer' } },
});

export const SCRUB = object({
  node: COUNT,
  enabled: FLAG,
  running: FLAG,
  paused: FLAG,
  passes: COUNT,
  passes_failed: COUNT,
  failure: { type: ['string', 'null'] },
  bytes: COUNT,
  age_ms: COUNT,
  segments: COUNT,
  snapshots: COUNT,
  faults: {
    type: 'array',
    items: object({
      kind: { enum: ['log', 'snapshot', 'history'] },
      file: TEXT,
      index: COUNT,
      found: TEXT,
      means: TEXT,
      remedy: TEXT,
    }),
  },
  asked_pass: nullable(COUNT),
});

export const LISTED_SESSION = object(
  {
    session_id: ID,
    ttl_ms: COUNT,
    last_renewed: TIME,
    expires_at: TIME,
    expires_in_ms: COUNT,
    has_leases: FLAG,
    principal: COUNT,
    metadata: METADATA,
    metadata_base64: TEXT,
  },
  ['metadata_base64'],
);

export const LISTED_WAIT = withOptions({
  name: TEXT,
  place: PLACE,
  since: TIME,
  waited_ms: COUNT,
  until: TIME,
  session_id: nullable(ID),
  principal: COUNT,
});

const CALLER = {
  node: COUNT,
  connection: { ...COUNT, description: 'numbered per node, from the start of that node' },
  address: { ...TEXT, description: 'an IP address, "http" or "websocket"' },
  client_name: nullable(TEXT),
  principal: COUNT,
};

export const LISTED_CONNECTION = object({
  ...CALLER,
  unanswered: COUNT,
  waits: COUNT,
  watches: COUNT,
  unsent_bytes: COUNT,
});

export const LISTED_WATCH = object({
  ...CALLER,
  name: TEXT,
  is_prefix: FLAG,
  next_revision: { ...COUNT, description: 'every earlier event has been sent' },
  blocked: { ...FLAG, description: 'paused because the client reads too slowly' },
});

export function inventoryPage(kind: string, row: Schema): Schema {
  return object({
    [kind]: { type: 'array', items: row },
    next_cursor: { type: ['string', 'null'] },
    node: {
      ...COUNT,
      description: 'the responding node; connections, watches and cursors are local to it',
    },
    revision: COUNT,
    applied_index: COUNT,
    cluster_time: TIME,
  });
}
