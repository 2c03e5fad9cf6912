/** Lists what a node must know to apply the log and to load a snapshot, by feature level. */
import * as accessRecords from '../../src/core/locks/access/records.js';
import { DISABLED_NAMES_MAX } from '../../src/core/locks/commands/admin.js';
import { DEADLOCK_VISITS_MAX } from '../../src/core/locks/grants/dependents.js';
import { LockUse, RowKind, WITH_OPTIONS } from '../../src/core/locks/snapshot/rows.js';
import * as syncRecords from '../../src/core/locks/sync/records.js';
import { FEATURE_LEVEL_ACCESS } from '../../src/schema/access-commands.js';
import { COMMAND_ROWS, FEATURE_LEVEL_WHOLE_DIGEST } from '../../src/schema/commands.js';
import type { CommandRow, FieldRow } from '../../src/schema/define.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { LeaseEnd } from '../../src/schema/events.js';
import { CHANGE_AHEAD_MS } from '../../src/schema/not-after.js';
import {
  FEATURE_LEVEL_ISOLATION,
  FEATURE_LEVEL_PRIMITIVES,
  FEATURE_LEVEL_UNFINISHED,
  FEATURE_LEVEL_UNLIMITED_WAITS,
  Mode,
} from '../../src/schema/primitives.js';
import { OPTION_COLUMNS, OPTIONS } from '../../src/schema/rows/lease-options.js';
import { SETTING_RANGES, SettingNumber, type Settings } from '../../src/schema/settings.js';
import { HASH_SLOTS } from '../../src/schema/shards/hash-slot.js';
import {
  FEATURE_LEVEL_REMOVALS,
  FEATURE_LEVEL_SHARDS,
  FEATURE_LEVEL_SYNC,
  FEATURE_LEVEL_SYNC_V2,
  PAUSE_MS_MAX,
  PREFIXES_MAX,
  SHARDS_MAX,
} from '../../src/schema/shards/layout.js';
import { VERB_ROWS } from '../../src/schema/verbs.js';
import { FEATURE_LEVEL_TAIL } from '../../src/storage/tail/write-ahead-tail.js';
import { FEATURE_LEVEL_JUMP, FEATURE_LEVEL_WALL_TIME } from '../../src/wire/disk/entry.js';

export type Fact = readonly [level: number, text: string];

/**
 * The source declares no level for settings, snapshot rows and other stored numbers. Those of
 * version 0.4.0 are recorded under its level. Give each later one its level here, such as
 * `'setting queueMsMax': 12`, once the lock machine neither accepts nor writes it below that level.
 */
const ADDED_AT: Readonly<Record<string, number>> = {};
const LEVEL_OF_0_4_0 = 11;

/** The levels at which rules or formats change. */
const THRESHOLDS = {
  FEATURE_LEVEL_WHOLE_DIGEST,
  FEATURE_LEVEL_ACCESS,
  FEATURE_LEVEL_PRIMITIVES,
  FEATURE_LEVEL_UNFINISHED,
  FEATURE_LEVEL_ISOLATION,
  FEATURE_LEVEL_SHARDS,
  FEATURE_LEVEL_SYNC,
  FEATURE_LEVEL_TAIL,
  FEATURE_LEVEL_UNLIMITED_WAITS,
  FEATURE_LEVEL_WALL_TIME,
  FEATURE_LEVEL_SYNC_V2,
  FEATURE_LEVEL_REMOVALS,
  FEATURE_LEVEL_JUMP,
};

/** With another value of one of these, a node would accept an entry that a released one refuses. */
const BOUNDS = {
  ...numbersOf(accessRecords),
  ...numbersOf(syncRecords),
  CHANGE_AHEAD_MS,
  DEADLOCK_VISITS_MAX,
  DISABLED_NAMES_MAX,
  HASH_SLOTS,
  PAUSE_MS_MAX,
  PREFIXES_MAX,
  SHARDS_MAX,
};

/** Each setting has a different value, so that a range shows which settings it depends on. */
const SAMPLE_SETTINGS = Object.fromEntries(
  Object.entries(SettingNumber).map(([name, number]) => [name, number * 1_000_000]),
) as Settings;
const SAMPLE_NOW_MS = 1;

function numbersOf(module: object): Record<string, number> {
  return Object.fromEntries(Object.entries(module).filter(([, each]) => typeof each === 'number'));
}

/** Prints the attributes that have a value. */
function describe(attributes: object): string {
  return Object.entries(attributes)
    .filter(([, value]) => (value ?? false) !== false)
    .map(([name, value]) => (value === true ? name : `${name}=${value}`))
    .join(' ');
}

function fieldFacts(command: CommandRow, field: FieldRow, position: number): Fact[] {
  const { name, type, isNeeded, isReserved, min, max, neutral, words, level } = field;
  const subject = `command ${command.name} field ${position} ${name}`;
  const attributes = describe({
    type,
    isNeeded,
    isReserved,
    min: min !== 0 && min,
    max: max !== Number.MAX_SAFE_INTEGER && max,
    neutral: neutral !== -1 && neutral,
    words,
    sampleRange: field.range?.(SAMPLE_SETTINGS, SAMPLE_NOW_MS),
  });
  const facts: Fact[] = [[Math.max(command.level, level), `${subject} ${attributes}`]];
  // Such a field also changes which entries are valid below its own level.
  if (level > command.level && (isNeeded || isReserved)) {
    facts.push([command.level, `${subject} ${describe({ isNeeded, isReserved })}`]);
  }
  return facts;
}

function commandFacts(command: CommandRow): Fact[] {
  const { number, verb, request, session, priority, oneOf } = command;
  const { isAdmin, isInternal, isRepeatable } = command;
  const flags = { isAdmin, isInternal, isRepeatable };
  const attributes = describe({ number, verb, request, session, priority, oneOf, ...flags });
  return [
    [command.level, `command ${command.name} ${attributes}`],
    ...command.fields.flatMap((field, position) => fieldFacts(command, field, position)),
  ];
}

function optionFacts(): Fact[] {
  return OPTIONS.entries.map(({ name, key, type, neutral, words }, position) => {
    const column = OPTION_COLUMNS.find((each) => each.key === key);
    const attributes = describe({ type, neutral, words, hasColumn: column !== undefined });
    const level = column?.level ?? ADDED_AT[`stored option ${name}`] ?? FEATURE_LEVEL_PRIMITIVES;
    return [level, `stored option ${position} ${name} ${attributes}`];
  });
}

function verbFacts(): Fact[] {
  return Object.entries(VERB_ROWS).map(([name, { level, scope, includesRead, includesStatus }]) => [
    level ?? FEATURE_LEVEL_ACCESS,
    `verb ${name} ${describe({ scope, includesRead, includesStatus })}`,
  ]);
}

function levelOf(title: string, name: string): number {
  return ADDED_AT[`${title} ${name}`] ?? LEVEL_OF_0_4_0;
}

function tableFacts(title: string, table: Readonly<Record<string, number | object>>): Fact[] {
  return Object.entries(table).map(([name, value]) => [
    levelOf(title, name),
    `${title} ${name} ${describe(typeof value === 'number' ? { number: value } : value)}`,
  ]);
}

/** A later level may put a new kind of row between the earlier ones. */
function rowOrderFacts(): Fact[] {
  const kinds = Object.keys(RowKind);
  return [...new Set(kinds.map((kind) => levelOf('snapshot row', kind)))].map((level) => [
    level,
    `snapshot order ${kinds.filter((kind) => levelOf('snapshot row', kind) <= level)}`,
  ]);
}

/** Sorted by level. */
export function levelFacts(): Fact[] {
  return [
    ...Object.entries(THRESHOLDS).map(([name, level]): Fact => [level, `constant ${name}`]),
    ...COMMAND_ROWS.filter(({ isLogged }) => isLogged).flatMap(commandFacts),
    ...optionFacts(),
    ...verbFacts(),
    ...tableFacts('setting', SettingNumber),
    ...tableFacts('setting', SETTING_RANGES),
    ...tableFacts('snapshot row', { ...RowKind, WithOptions: WITH_OPTIONS }),
    ...rowOrderFacts(),
    ...tableFacts('lock use', LockUse),
    ...tableFacts('mode', Mode),
    ...tableFacts('lease end', LeaseEnd),
    ...tableFacts('outcome', OutcomeCode),
    ...tableFacts('bound', BOUNDS),
  ].sort(([left], [right]) => left - right);
}
