/**
 * The options that a lease or wait stores, beyond those of an ordinary exclusive lock. The tables,
 * the digest, snapshots, the event ring and every row that shows options follow from this list.
 */
import { assert } from '../../collections/assert.js';
import { Commands } from '../commands.js';
import type { FieldRow } from '../define.js';
import { FEATURE_LEVEL_PRIMITIVES, MODE_NAMES } from '../primitives.js';
import { defineRow, type Entries, entry } from './define.js';

/** Append only. A new option is a `uint` or a `bool`, named like its field of Acquire. */
export const OPTIONS = defineRow([
  entry('mode', 'word', 'how it holds or wants the lock; absent means exclusive', {
    words: MODE_NAMES,
  }),
  entry('permits', 'uint', 'the permits that it takes of a semaphore'),
  entry('capacity', 'uint', 'the most permits that it allows all holders together'),
  entry('set_size', 'uint', 'the number of locks in its set; their names are not shown', {
    neutral: 1,
  }),
  entry('owner', 'text', 'who acquired, for deadlock detection', { isNullable: true }),
  entry('lock_delay_ms', 'uint', 'how long the lock stays unavailable after an unfinished end'),
  entry('hold_ms_max', 'uint', 'the longest hold, over all renewals'),
  entry('hold_ms_min', 'uint', 'how long the lock stays taken, even if released earlier'),
  entry('ask_yield', 'bool', 'true if this waiter asks the holders to give way', {
    key: 'asksYield',
    view: 'askYield',
  }),
  entry('best_effort', 'bool', 'true under a policy with best-effort fencing', {
    key: 'isBestEffort',
    view: 'bestEffort',
  }),
]);

export const EVENT_OPTIONS = defineRow([
  ...OPTIONS.properties,
  entry('previous_token', 'uint', 'granted: the token that an upgrade or a take-over replaces'),
  entry('unavailable_until', 'time', 'ended, share_ended: when the delay of the lease is over'),
]);

/** An option that does not apply has its value in DEFAULT_OPTIONS. */
export type LeaseOptions = Entries<typeof OPTIONS>;
/** The options of the lease or wait that an event concerns. */
export type EventOptions = LeaseOptions & Partial<Entries<typeof EVENT_OPTIONS>>;

export const DEFAULT_OPTIONS = Object.fromEntries(
  OPTIONS.entries.map(({ key, type, isNullable, neutral }) => {
    if (isNullable) return [key, null];
    return [key, type === 'bool' ? false : neutral];
  }),
) as LeaseOptions;

const OPTION_KEYS = Object.keys(DEFAULT_OPTIONS) as (keyof LeaseOptions)[];

/** Null if every option has its default. */
export function optionsOrNull(options: LeaseOptions): LeaseOptions | null {
  for (const key of OPTION_KEYS) if (options[key] !== DEFAULT_OPTIONS[key]) return options;
  return null;
}

/** The lock tables keep these options in flags and lists. Each other one has a 32-bit column. */
const WITHOUT_COLUMN = ['mode', 'setSize', 'owner', 'asksYield', 'isBestEffort'] as const;
export type ColumnKey = Exclude<keyof LeaseOptions, (typeof WITHOUT_COLUMN)[number]>;
export type OptionColumn = FieldRow & { readonly key: ColumnKey };

function columnOf(key: string): OptionColumn {
  const field = Commands.Acquire.fields.find((each) => each.key === key);
  assert(field !== undefined, `the stored option ${key} needs a field of Acquire with its name`);
  const isBounded = field.level === FEATURE_LEVEL_PRIMITIVES || field.max < 2 ** 32;
  const fits = field.type === 'bool' || (field.type === 'uint' && isBounded);
  assert(fits, `the stored option ${key} must be a bool, or a uint with a max below 2 ** 32`);
  return field as OptionColumn;
}

/** The fields of Acquire that are stored in columns, in the order of digests and snapshots. */
export const OPTION_COLUMNS: readonly OptionColumn[] = OPTION_KEYS.filter(
  (key) => !WITHOUT_COLUMN.some((other) => other === key),
).map(columnOf);

/** Options that are being filled in. */
type OptionsDraft = { -readonly [Key in keyof LeaseOptions]: LeaseOptions[Key] };

/** Sets an option that still has its default to a stored or given number. 0 and -1 mean none. */
export function setOption(draft: OptionsDraft, { key, type }: OptionColumn, value: number): void {
  if (value > 0) (draft as Record<ColumnKey, unknown>)[key] = type === 'bool' ? true : value;
}
