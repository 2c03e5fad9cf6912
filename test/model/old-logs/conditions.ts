/**
 * Every condition on a feature level below 12 in the code that reads and replays stored data, each
 * with the patch that gives it the rule of level 12.
 */
import type { Patch } from '../../sim/planted/image.js';

export interface Condition extends Patch {
  /** Why only an entry that no leader logs shows a difference. */
  readonly madeUpOnly?: string;
  /** Why no record shows a difference. */
  readonly unnoticed?: string;
}

type Row = readonly [
  find: string,
  replace: string,
  exception?: Pick<Condition, 'madeUpOnly' | 'unnoticed'>,
];

const NO_LATER_COLUMN = {
  unnoticed: 'All option columns are of level 6, and no lease has options below that level.',
};

/** By file below src/core/locks. */
const LOCK_MACHINE: Record<string, readonly Row[]> = {
  'feature-levels.ts': [
    ['level < FEATURE_LEVEL_WHOLE_DIGEST', 'false'],
    ['featureLevel === FEATURE_LEVEL_FIRST', 'false'],
  ],
  'access/principal-rules.ts': [['change.featureLevel >= FEATURE_LEVEL_SYNC', 'true']],
  'access/role-rules.ts': [['(VERB_ROWS[verb].level ?? 0) <= featureLevel', 'true']],
  'access/setting-rules.ts': [['featureLevel >= FEATURE_LEVEL_ISOLATION', 'true']],
  'commands/acquire-request.ts': [
    ['fieldAbove(state.featureLevel, command)', 'fieldAbove(12, command)'],
    ['featureLevel >= FEATURE_LEVEL_UNLIMITED_WAITS', 'true'],
  ],
  'commands/lease.ts': [['state.featureLevel >= FEATURE_LEVEL_PRIMITIVES', 'true']],
  'commands/sync.ts': [
    [
      'isSyncV2(state) && timed.length > 0',
      'timed.length > 0',
      { madeUpOnly: 'A leader asks for remembered requests only from level 11.' },
    ],
    ['isSyncV2(state) ? nextVersion(own)', 'true ? nextVersion(own)'],
    ["!isSyncV2(state) && syncOf(access).secret === ''", 'false'],
    [
      'isSyncV2(state) && report.keys',
      'report.keys',
      { madeUpOnly: 'A leader reports keys only from level 11.' },
    ],
    ['if (isSyncV2(state)) state.access', 'if (true) state.access'],
  ],
  'dedup/reserve.ts': [['featureLevel < FEATURE_LEVEL_ACCESS', 'false']],
  'dedup/storing.ts': [['state.featureLevel >= FEATURE_LEVEL_SYNC', 'true']],
  'grants/revoked-names.ts': [['featureLevel >= FEATURE_LEVEL_ISOLATION', 'true']],
  'snapshot/claim-reader.ts': [['column.level <= featureLevel', 'true', NO_LATER_COLUMN]],
  'snapshot/restored-state.ts': [
    ['state.featureLevel < FEATURE_LEVEL_SHARDS', 'false'],
    ['state.featureLevel >= FEATURE_LEVEL_PRIMITIVES', 'true'],
  ],
  'snapshot/restorer.ts': [
    ['state.featureLevel >= FEATURE_LEVEL_SYNC) sessions', 'true) sessions'],
  ],
  'snapshot/result-rows.ts': [['state.featureLevel >= FEATURE_LEVEL_SYNC', 'true']],
  'snapshot/rows.ts': [
    ['(state.featureLevel >= FEATURE_LEVEL_SYNC)', '(true)'],
    ['level <= featureLevel', 'true', NO_LATER_COLUMN],
  ],
  'snapshot/writer.ts': [['state.featureLevel > FEATURE_LEVEL_FIRST', 'true']],
  'sync/apply-journal.ts': [['!isSyncV2(state)', 'false']],
  'sync/authority.ts': [['featureLevel >= FEATURE_LEVEL_REMOVALS', 'true']],
  'sync/conflicts.ts': [['isSyncV2(state) && { id }', '{ id }']],
  'sync/fact-history.ts': [['(change.level ?? 0) >= FEATURE_LEVEL_REMOVALS', 'true']],
  'sync/forget.ts': [
    ['!isSyncV2(state)', 'false'],
    ['if (isSyncV2(state)) yield*', 'yield*'],
    ['changes.length > 0 && isSyncV2(state)', 'changes.length > 0'],
  ],
  'sync/late-copies.ts': [['!isSyncV2(state)', 'false']],
  'sync/merge.ts': [
    ['Math.min(level, copy.level ?? 0)', '(copy.level ?? 0)'],
    ['Math.min(level, copy.level ?? 0)', 'level'],
    ['level < FEATURE_LEVEL_SYNC_V2', 'false'],
  ],
  'sync/own-changes.ts': [
    ['peerOf(state, shard)?.level ?? 0', '12'],
    ['Math.min(FEATURE_LEVEL_REMOVALS, state.featureLevel,', 'Math.min(FEATURE_LEVEL_REMOVALS,'],
    ['state.featureLevel >= FEATURE_LEVEL_REMOVALS', 'true'],
    ['isSyncV2(state) && known?.of', 'known?.of'],
    ['isSyncV2(state) && { keptMs', '{ keptMs'],
    ['level >= FEATURE_LEVEL_SYNC_V2', 'true'],
    ['if (isShared(state))', 'if (state.shards.isSharded)'],
  ],
  'sync/removals.ts': [['level < FEATURE_LEVEL_REMOVALS', 'false']],
  // A change of level 10 has no keptMs.
  'sync/requests.ts': [['change.keptMs ?? state.settings.resultRetentionMs', 'change.keptMs ?? 0']],
  'sync/start.ts': [
    ['state.featureLevel >= FEATURE_LEVEL_REMOVALS', 'true'],
    ['isSyncV2(state) ? STORED_AT_ONCE_MAX', 'true ? STORED_AT_ONCE_MAX'],
    ['level >= FEATURE_LEVEL_REMOVALS && { level }', '{ level }'],
    ['(change.level ?? 0) >= FEATURE_LEVEL_REMOVALS', 'true'],
  ],
  'sync/sync-state.ts': [
    [
      '!isShared(state)',
      '!shards.isSharded',
      { madeUpOnly: 'Only commands of level 10 reach it, and no leader logs them at level 9.' },
    ],
  ],
};

/** By file below src. */
const ELSEWHERE: Record<string, readonly Row[]> = {
  'schema/shards/layout.ts': [['level >= FEATURE_LEVEL_SYNC_V2', 'true']],
  'wire/disk/entry.ts': [
    ['featureLevel >= FEATURE_LEVEL_WALL_TIME', 'true'],
    ['levelIn(data) >= FEATURE_LEVEL_WALL_TIME', 'true'],
  ],
};

function conditionsIn(directory: string, files: Record<string, readonly Row[]>): Condition[] {
  return Object.entries(files).flatMap(([file, rows]) =>
    rows.map(([find, replace, rest]) => ({ file: directory + file, find, replace, ...rest })),
  );
}

export const CONDITIONS: readonly Condition[] = [
  ...conditionsIn('core/locks/', LOCK_MACHINE),
  ...conditionsIn('', ELSEWHERE),
];
