/** The commands with which shards keep each other's access, settings and addresses up to date. */
import { type CommandDeclaration, needed, optional } from '../define.js';
import { ATTRIBUTION, revisionField } from '../fields.js';
import { FEATURE_LEVEL_SYNC } from './layout.js';

/** One change or report must fit an operation. */
export const SYNC_TEXT_BYTES_MAX = 31 * 1_024;
export const SYNC_SUMMARY_BYTES_MAX = 256;

const INTERNAL = {
  level: FEATURE_LEVEL_SYNC,
  verb: 'shards',
  isInternal: true,
  isRepeatable: true,
  priority: 'high',
  replyFields: [],
} as const;
const JSON_TEXT = { max: SYNC_TEXT_BYTES_MAX, json: null };
const SUMMARY = { max: SYNC_SUMMARY_BYTES_MAX };

export const SYNC_COMMANDS = {
  ShardChange: {
    ...INTERNAL,
    number: 87,
    meaning: 'Stores a change of another shard. The next shard_report puts it into effect.',
    fields: [
      needed('sync_text', 'bytes', 'the change, in JSON', JSON_TEXT),
      needed('via_cluster', 'text', 'the cluster that passed it on', { max: 32, json: null }),
      needed('made_in', 'text', 'the shard in which it was made', SUMMARY),
      needed('made_by', 'text', 'the principal that made it', SUMMARY),
      needed('records', 'text', 'what it changes', SUMMARY),
    ],
  },
  ShardReport: {
    ...INTERNAL,
    number: 88,
    meaning: 'Stores what the leader has learnt about another shard or about its own members.',
    fields: [needed('sync_text', 'bytes', 'the report, in JSON', JSON_TEXT)],
  },
  ShardRotate: {
    number: 89,
    level: FEATURE_LEVEL_SYNC,
    verb: 'shards',
    isAdmin: true,
    request: 'free',
    session: 'forbidden',
    priority: 'high',
    meaning: 'Replaces the secret with which this shard identifies itself to the others.',
    fields: [...ATTRIBUTION],
    replyFields: [revisionField('the revision of the change')],
  },
} as const satisfies Record<string, CommandDeclaration>;

export const SYNC_QUERIES = {
  ShardSyncStatus: {
    number: 117,
    verb: 'self',
    meaning:
      'Returns how far the other shards have this shard’s changes of the configuration, and ' +
      'which records differ. Only a caller with the verb auth gets the names of records.',
    fields: [optional('stale', 'bool', 'true: answer from this node’s state')],
    replyFields: [needed('answer', 'map', 'shard, syncing, position, peers, conflicts')],
    http: { method: 'GET', path: '/v1/shards/sync', answer: 'ShardSyncStatus' },
  },
  ShardExchange: {
    number: 118,
    verb: 'self',
    meaning:
      'Returns this shard’s changes to the leader of another shard. It needs no hello, because ' +
      'it has its own credential.',
    fields: [needed('sync_text', 'bytes', 'the request, in JSON', JSON_TEXT)],
    replyFields: [needed('sync_text', 'bytes', 'the answer, in JSON')],
  },
} as const satisfies Record<string, CommandDeclaration>;
