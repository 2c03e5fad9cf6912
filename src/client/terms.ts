/** What a lease, a wait or an event has beyond an ordinary exclusive lock, and its decoding. */
import type { OptionsJson } from '../views/terms-json.js';

/** `exclusive`: one holder. `shared`: any number of readers. `semaphore`: permits of a capacity. */
export type LockMode = 'exclusive' | 'shared' | 'semaphore';

/** A member is absent where it does not apply, and all are for an ordinary exclusive lock. */
export interface TermsView {
  /** Absent: exclusive. */
  readonly mode?: LockMode;
  readonly permits?: number;
  readonly capacity?: number;
  /** How many locks were acquired together. The other names are not shown. */
  readonly setSize?: number;
  readonly owner?: string;
  readonly lockDelayMs?: number;
  readonly holdMsMax?: number;
  readonly holdMsMin?: number;
  readonly askYield?: boolean;
  /** True under a policy with best-effort fencing. */
  readonly bestEffort?: boolean;
}

/** The options of the lease or wait that an event concerns. */
export interface EventTermsView extends TermsView {
  /** granted: the token that an upgrade or a take-over replaces. */
  readonly previousToken?: number;
  /** ended, share_ended: the cluster time at which the delay that the lease leaves is over. */
  readonly unavailableUntilMs?: number;
}

const KEYS: Readonly<Record<keyof OptionsJson, keyof EventTermsView>> = {
  mode: 'mode',
  permits: 'permits',
  capacity: 'capacity',
  set_size: 'setSize',
  owner: 'owner',
  lock_delay_ms: 'lockDelayMs',
  hold_ms_max: 'holdMsMax',
  hold_ms_min: 'holdMsMin',
  ask_yield: 'askYield',
  best_effort: 'bestEffort',
  previous_token: 'previousToken',
  unavailable_until: 'unavailableUntilMs',
};

/** The map at `index`, or undefined if the row ends before it. */
export function mapAt(row: unknown, index: number): Readonly<Record<string, unknown>> | undefined {
  const value: unknown = Array.isArray(row) ? row[index] : undefined;
  if (typeof value !== 'object' || value === null) return undefined;
  return value as Record<string, unknown>;
}

/** Reads the options among the members of `map`. */
export function optionsOf(map: Readonly<Record<string, unknown>>): EventTermsView {
  const options: Record<string, unknown> = {};
  for (const name in KEYS) {
    if (map[name] != null) options[KEYS[name as keyof OptionsJson]] = map[name];
  }
  return options;
}

/** Reads the options map that may end a row. */
export function optionsAt(row: unknown, index: number): EventTermsView | undefined {
  const map = mapAt(row, index);
  return map && optionsOf(map);
}

/** The options of `view` under their names in JSON. */
export function optionsJsonOf(view: EventTermsView): OptionsJson {
  const set = Object.entries(KEYS).filter(([, key]) => view[key] !== undefined);
  return Object.fromEntries(set.map(([name, key]) => [name, view[key]]));
}
