/** The JSON Schemas of the answers that add to the rows of locks. */

import { without } from '../../../schema/rows/define.js';
import { HOLDER_ROW, LOCK_ROW, WAITER_ROW } from '../../../schema/rows/lock-rows.js';
import { EXPLAIN_CAUSES } from '../../../views/explain/lock.js';
import { TOPICS } from '../../../views/explain/sentences.js';
import { GAP_REASONS } from '../../../views/history/page.js';
import {
  COUNT,
  FLAG,
  ID,
  listOf,
  METADATA,
  nullable,
  object,
  openEnum,
  ref,
  TEXT,
  TIME,
} from './json-schema.js';
import { rowSchema } from './row-schema.js';

/** What a page of a session's leases, and the answer of a take-over, have. */
export const SESSION_LEASES = {
  leases: listOf(rowSchema(HOLDER_ROW, { lease_id: ID, names: listOf(TEXT), ttl_ms: COUNT })),
  next_token: {
    ...nullable(COUNT),
    description: 'unless null, after_token of the remaining leases',
  },
};

/** HTTP shows null for a lock without a record. */
export const LAST_REVISION = { last_revision: nullable(COUNT) };

const OWNER = {
  session_id: { ...nullable(ID), description: 'null without a session or the verb inventory' },
  principal_name: {
    ...nullable(TEXT),
    description: 'null without a name; another principal’s needs the verb audit',
  },
};

const FOUND_HOLDER = rowSchema(HOLDER_ROW, OWNER);

export const FOUND_LOCK = rowSchema(LOCK_ROW, {
  ...LAST_REVISION,
  holder: nullable(FOUND_HOLDER),
  holders: { ...listOf(FOUND_HOLDER), description: 'only the oldest, unless a name was given' },
  queue: listOf(rowSchema(WAITER_ROW, OWNER)),
});

const EXPLAINED = {
  name: nullable(TEXT),
  cause: openEnum(Object.keys(EXPLAIN_CAUSES)),
  says: { type: 'array', items: TEXT },
  topics: { ...listOf(openEnum(TOPICS)), description: 'one for each sentence of `says`' },
  frees: nullable(TEXT),
  is_free: nullable(FLAG),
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
      state: openEnum(['done', 'queued', 'unknown', 'forgotten', 'session_gone']),
      code: { type: ['string', 'null'] },
      place: nullable(COUNT),
      fencing_token: nullable(COUNT),
      revision: nullable(COUNT),
    }),
  ),
  lease: nullable(
    object({
      state: openEnum(['held', 'overdue', 'ended', 'unknown']),
      name: { type: ['string', 'null'] },
      fencing_token: nullable(COUNT),
      expires_at: nullable(COUNT),
      cause: { type: ['string', 'null'] },
      ended_revision: nullable(COUNT),
    }),
  ),
  revision: COUNT,
  applied_index: COUNT,
  cluster_time: TIME,
};

export const EXPLANATION = rowSchema(without(LOCK_ROW, 'last_revision'), EXPLAINED);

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

const UNIX_MS = { ...COUNT, description: 'ms since 1970' };
const GAP = object(
  {
    since_ms: UNIX_MS,
    until_ms: UNIX_MS,
    reason: openEnum(GAP_REASONS),
    message: TEXT,
    shard: TEXT,
  },
  ['shard'],
);

export const HISTORY = object(
  {
    since_ms: UNIX_MS,
    until_ms: { ...nullable(COUNT), description: 'ms since 1970; null for the present' },
    spans: listOf(ref('Span')),
    gaps: { ...listOf(GAP), description: 'the times for which holds and waits may be missing' },
    created_ms: {
      ...nullable(COUNT),
      description: 'when the cluster was created, if in the range',
    },
    next_cursor: { ...nullable(TEXT), description: 'null on the last page; others may be empty' },
    covers_all_shards: {
      ...FLAG,
      description: 'false if a shard that was not asked may have had one of the locks',
    },
    shard: { ...TEXT, description: 'the one that ?shard= has named' },
  },
  ['shard'],
);
