/** The commands that change and read the shard map, and the fields that route requests. */
import { NAME_BYTES_MAX, RESTORED_REVISION_MAX } from '../../limits.js';
import { type CommandDeclaration, needed, optional } from '../define.js';
import { ATTRIBUTION, revisionField } from '../fields.js';
import { HASH_SLOT_SET_BYTES, HASH_SLOTS } from './hash-slot.js';
import { FEATURE_LEVEL_SHARDS, FEATURE_LEVEL_SYNC, PAUSE_MS_MAX, SHARDS_MAX } from './layout.js';
import { PART_BYTES } from './session-parts.js';

const ROUTING = { level: FEATURE_LEVEL_SHARDS, json: null } as const;
export const CHECKED_EPOCH = optional(
  'checked_epoch',
  'uint',
  'shards: that of the WRONG_SHARD which led here',
  ROUTING,
);
export const LOCK_NAME = optional('lock_name', 'text', 'shards: the lock of a free-form request', {
  ...ROUTING,
  min: 1,
  max: NAME_BYTES_MAX,
});
export const WITHIN = optional(
  'within',
  'text',
  'shards: after the reason `paused`, a lock that the caller holds and needs this one for',
  { level: FEATURE_LEVEL_SYNC, min: 1, max: NAME_BYTES_MAX },
);
export const PART = optional(
  'part',
  'bytes',
  'shards: keep the number, session id and secret of the part in another shard',
  { level: FEATURE_LEVEL_SYNC, json: null, min: PART_BYTES, max: PART_BYTES },
);
export const PARTIAL = optional('partial', 'bool', 'shards: accept this shard’s part', ROUTING);

export const TOP_ROWS_MAX = 100;

const CHANGED = revisionField('the revision of the change; 0 when nothing changed');
const CHANGE = {
  level: FEATURE_LEVEL_SHARDS,
  verb: 'shards',
  isAdmin: true,
  request: 'free',
  session: 'forbidden',
  priority: 'high',
  replyFields: [CHANGED],
} as const;
const SHARD = { max: SHARDS_MAX - 1 };
const TIME = { max: 2 ** 32 - 1 };
const PREFIX = { max: NAME_BYTES_MAX, json: 'prefix', fault: 'prefix' };
const DIGEST = needed('layout_digest', 'text', 'CONFLICT unless this shard has the same', {
  max: 32,
});
const SLOTS_OF = [
  needed('table_prefix', 'text', 'a prefix of the layout', PREFIX),
  needed('slot_set', 'bytes', 'a bitmap of the slots, lowest bit first', {
    min: HASH_SLOT_SET_BYTES,
    max: HASH_SLOT_SET_BYTES,
    json: null,
  }),
] as const;

export const SHARD_COMMANDS = {
  ShardLayout: {
    ...CHANGE,
    number: 83,
    meaning:
      'Merges a shard, a prefix or both into the layout. The first shard that a cluster is given ' +
      'is itself. Except for shard 0, it must never have granted a lock.',
    fields: [
      optional('shard_record', 'text', 'a shard as in shard_map, in JSON', {
        max: 8_192,
        json: null,
      }),
      optional('table_prefix', 'text', 'a prefix to add', PREFIX),
      ...ATTRIBUTION,
    ],
  },
  ShardGive: {
    ...CHANGE,
    number: 84,
    meaning:
      'Gives away those of the slots that this shard owns, and in which no lock has a holder, a ' +
      'waiter or a delay. CONFLICT during a grace period.',
    fields: [
      ...SLOTS_OF,
      needed('to_shard', 'uint', 'the new owner', SHARD),
      optional('slots_max', 'uint', 'the most slots to give; default: all', { max: HASH_SLOTS }),
      optional('atomic', 'bool', 'true: give none while any is in use'),
      optional('pause_ms', 'uint', 'refuse new acquires in the slots that stay; 0 ends a pause', {
        max: PAUSE_MS_MAX,
      }),
      ...ATTRIBUTION,
    ],
    replyFields: [
      CHANGED,
      needed('given', 'uint', 'the slots that were given', { from: 'token' }),
      needed('detour_ms', 'uint', 'how long a detour still keeps some', { from: 'ttlMs' }),
    ],
  },
  ShardCopy: {
    ...CHANGE,
    number: 85,
    meaning:
      'Stores an ownership record from another shard in the slots whose epoch is lower. If this ' +
      'shard becomes the owner, its revision first rises to the epoch.',
    fields: [
      DIGEST,
      ...SLOTS_OF,
      needed('to_shard', 'uint', 'the owner', SHARD),
      needed('from_shard', 'uint', 'the previous owner', SHARD),
      needed('epoch', 'uint', 'the revision at which that gave the slots', {
        max: 1.5 * RESTORED_REVISION_MAX,
      }),
      needed('detour_ms', 'uint', 'how long it then still kept free-form results', TIME),
      ...ATTRIBUTION,
    ],
  },
  ShardAttach: {
    ...CHANGE,
    number: 86,
    meaning:
      'Lets a restored shard serve. Its revision rises to its base, and a grace period starts.',
    fields: [DIGEST, needed('grace_ms', 'uint', 'the grace period', TIME), ...ATTRIBUTION],
  },
} as const satisfies Record<string, CommandDeclaration>;

const POSITION = optional('position', 'uint', 'next_position of the previous page');

export const SHARD_QUERIES = {
  ShardMap: {
    number: 112,
    verb: 'self',
    meaning: 'Returns the layout, and a page of the ownership records that concern the caller.',
    fields: [POSITION, optional('stale', 'bool', 'true: answer from this node’s state')],
    replyFields: [
      needed('answer', 'map', 'shard, attached, revision, digest, shards, tables, next_position'),
    ],
  },
  ShardStatus: {
    number: 113,
    verb: 'shards',
    meaning: 'Returns what an operator checks before a change of the map.',
    fields: [],
    replyFields: [
      needed(
        'answer',
        'map',
        'feature_level, used, config_digest, old_clients, old_client_names, http_port, ' +
          'grace_ms_needed, grace_ms_full, grace_ms_left, detour_ms_left, restored_changes, ' +
          'unknown_shards',
      ),
    ],
  },
  ShardConfig: {
    number: 114,
    verb: 'auth',
    meaning: 'Returns a page of the configuration that all shards share, with the token hashes.',
    fields: [POSITION],
    replyFields: [needed('answer', 'map', 'digest, records, next_position, revoked')],
  },
  Top: {
    number: 115,
    verb: 'inventory',
    meaning: 'Returns the locks, prefixes and principals with the most recent events.',
    fields: [
      optional('limit', 'uint', 'rows of each kind; default: 10', { min: 1, max: TOP_ROWS_MAX }),
      optional('depth', 'uint', 'the slashes in a prefix; default: 1', { min: 1, max: 16 }),
      optional('window_ms', 'uint', 'how far to look back; default: 10000', { ...TIME, min: 1 }),
    ],
    replyFields: [needed('answer', 'map', 'events, span_ms, locks, prefixes, principals')],
  },
} as const satisfies Record<string, CommandDeclaration>;
