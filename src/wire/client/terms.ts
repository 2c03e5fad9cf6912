/** Encodes options as the map that ends the row of a holder, a waiter or an event. */
import { type EventOptions, MODE_NAMES } from '../../schema/primitives.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';

type Members = Record<string, PackValue | undefined>;

/** Leaves out the members that are 0, false or absent. */
export function compactMap(members: Members): PackValue {
  const map: Record<string, PackValue> = {};
  for (const name in members) {
    const value = members[name];
    if (value) map[name] = value;
  }
  return map;
}

export function optionsMap(options: EventOptions): PackValue {
  return compactMap({
    mode: MODE_NAMES[options.mode],
    permits: options.permits,
    capacity: options.capacity,
    set_size: options.setSize > 1 && options.setSize,
    owner: options.owner && decodeText(options.owner),
    lock_delay_ms: options.lockDelayMs,
    hold_ms_max: options.holdMsMax,
    hold_ms_min: options.holdMsMin,
    ask_yield: options.asksYield,
    best_effort: options.isBestEffort,
    previous_token: options.previousToken,
    unavailable_until: options.unavailableUntil,
  });
}

/** `row` with the map of `options` after it, if there are any. */
export function withOptions(
  row: PackValue[],
  options: EventOptions | null | undefined,
): PackValue[] {
  if (options) row.push(optionsMap(options));
  return row;
}
