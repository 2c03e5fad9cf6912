/** The JSON of the options of a lease or wait: further members of its holder, waiter or event. */
import type { MODE_NAMES } from '../schema/primitives.js';

export type ModeName = (typeof MODE_NAMES)[number];

/** A member is absent where it does not apply. Times are in ms. */
export interface OptionsJson {
  readonly mode?: ModeName;
  readonly permits?: number;
  readonly capacity?: number;
  readonly set_size?: number;
  readonly owner?: string;
  readonly lock_delay_ms?: number;
  readonly hold_ms_max?: number;
  readonly hold_ms_min?: number;
  readonly ask_yield?: boolean;
  readonly best_effort?: boolean;
  /** Only in events. */
  readonly previous_token?: number;
  readonly unavailable_until?: number;
}

const TERM_NAMES = [
  'mode',
  'permits',
  'capacity',
  'set_size',
  'owner',
  'lock_delay_ms',
  'hold_ms_max',
  'hold_ms_min',
  'ask_yield',
  'best_effort',
  'previous_token',
  'unavailable_until',
] as const satisfies readonly (keyof OptionsJson)[];

/** The members of a wire map that are among `names`. A later version may send others. */
export function membersOf(map: unknown, names: readonly string[]): Record<string, unknown> {
  const members: Record<string, unknown> = {};
  if (typeof map !== 'object' || map === null) return members;
  for (const name of names) {
    const value = (map as Record<string, unknown>)[name];
    if (value !== undefined && value !== null) members[name] = value;
  }
  return members;
}

/** For an event: no member at all if its lease or wait is ordinary. */
export function optionsJson(map: unknown): OptionsJson {
  return membersOf(map, TERM_NAMES);
}

/** For a holder or waiter, which always shows its mode. */
export function optionsWithMode(map: unknown): OptionsJson {
  return { mode: 'exclusive', ...optionsJson(map) };
}

/** `shared, set of 3, owner "job-7"`; '' for an ordinary exclusive lease or wait. */
export function optionsText({
  mode,
  permits,
  capacity,
  set_size: size,
  owner,
}: OptionsJson): string {
  const parts = [
    mode === 'shared' && mode,
    mode === 'semaphore' && `${permits} of ${capacity} permits`,
    size !== undefined && `set of ${size}`,
    owner !== undefined && `owner ${JSON.stringify(owner)}`,
  ];
  return parts.filter(Boolean).join(', ');
}
