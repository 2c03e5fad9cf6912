/** The JSON Schemas of the status, the disk scrub and the inventory. */

import { INVENTORY_ROWS } from '../../../schema/rows/inventory-rows.js';
import type { InventoryKind } from '../../../wire/client/inventory.js';
import {
  COUNT,
  FLAG,
  ID,
  INTEGER,
  nullable,
  object,
  openEnum,
  type Schema,
  TEXT,
  TIME,
} from './json-schema.js';
import { rowSchema } from './row-schema.js';

const MEMBER = object({
  node_id: COUNT,
  address: TEXT,
  role: openEnum(['voter', 'learner']),
  zone: nullable(TEXT),
  feature_level: { ...COUNT, description: 'as announced; 0 if not connected to this node' },
});

export const STATUS = object({
  node: COUNT,
  cluster_id: ID,
  role: openEnum(['follower', 'pre-candidate', 'candidate', 'leader']),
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
  tls: openEnum(['off', 'optional', 'required']),
  certificate_expires: nullable(TEXT),
  certificate_expired: FLAG,
  plain_text_connections: COUNT,
  encrypted: FLAG,
  warnings: { type: 'array', items: TEXT },
  counters: { type: 'object', additionalProperties: INTEGER },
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
      kind: openEnum(['log', 'snapshot', 'history']),
      file: TEXT,
      index: COUNT,
      found: TEXT,
      means: TEXT,
      remedy: TEXT,
    }),
  },
  asked_pass: nullable(COUNT),
});

export function inventoryPage(kind: InventoryKind): Schema {
  return object({
    [kind]: { type: 'array', items: rowSchema(INVENTORY_ROWS[kind]) },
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
