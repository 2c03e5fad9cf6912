/** The flags of the `holdfast shard` commands that have typed values. */
import { RESTORED_REVISION_MAX } from '../../limits.js';
import {
  anyText,
  defaulted,
  optional,
  repeated,
  TIME,
  toggle,
  whole,
} from '../../ops/terminal/flag-rows.js';
import { HASH_SLOTS } from '../../schema/shards/hash-slot.js';

/** Replaces the usual --timeout in the commands that may wait for minutes. */
export const LONG_TIMEOUT = defaulted(
  'timeout',
  TIME,
  '5m',
  'how long to wait for slots and detours',
);

export const MOVE_FLAGS = {
  to: repeated('to', anyText('SHARD,…'), 'the new owner; several get equal shares'),
  isAtomic: toggle('atomic', 'each source gives its slots all at once, so that sets stay whole'),
  pauseMs: optional(
    'pause',
    TIME,
    'hold back new acquires in busy slots for this long, at most 60s',
  ),
  slotsMax: optional(
    'slots',
    whole(1, HASH_SLOTS),
    `move at most this many of the ${HASH_SLOTS} slots`,
  ),
  isNewPrefixMeant: toggle('new-prefix', 'add the prefix although it looks like a typing mistake'),
  allowsOldClients: toggle('allow-old-clients', 'move although some clients cannot follow'),
  timeoutMs: LONG_TIMEOUT,
};

export const REJOIN_FLOOR = defaulted(
  'revision-floor',
  whole(0, RESTORED_REVISION_MAX),
  0,
  'a lower bound: every new token of the restored shards is larger than this',
);
