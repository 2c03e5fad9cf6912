/** Encodes terms as the map that ends the row of a holder, a waiter or an event. */
import { type EventTerms, MODE_NAMES } from '../../schema/terms.js';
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

export function termsMap(terms: EventTerms): PackValue {
  return compactMap({
    mode: MODE_NAMES[terms.mode],
    permits: terms.permits,
    capacity: terms.capacity,
    set_size: terms.setSize > 1 && terms.setSize,
    owner: terms.owner && decodeText(terms.owner),
    lock_delay_ms: terms.lockDelayMs,
    hold_ms_max: terms.holdMsMax,
    hold_ms_min: terms.holdMsMin,
    ask_yield: terms.asksYield,
    best_effort: terms.isBestEffort,
    previous_token: terms.previousToken,
    unavailable_until: terms.unavailableUntil,
  });
}

/** `row` with the map of `terms` after it, if there are any. */
export function withTerms(row: PackValue[], terms: EventTerms | null | undefined): PackValue[] {
  if (terms) row.push(termsMap(terms));
  return row;
}
