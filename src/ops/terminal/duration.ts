/**
 * Reads durations as people type them: 250ms, 5s, 1m30s, 1h2m3s.
 *
 * A number without a unit is refused, since 30 would be half a minute to one reader and 30 ms to
 * another. Only 0 needs no unit.
 */
import { millisecondsOf } from '../../views/durations.js';
import { OptionError } from './option-error.js';

const WANTED = 'a number with ms, s, m, h or d, such as 250ms, 1.5s or 1m30s';

/**
 * Parses a duration such as '1.5s' into whole milliseconds, 0 or more. Throws an OptionError that
 * names `option` for anything else.
 */
export function parseDuration(option: string, text: string): number {
  const value = millisecondsOf(text);
  if (Number.isSafeInteger(value)) return value;
  throw new OptionError(option, `give ${WANTED}, not '${text}'`);
}

/** As parseDuration, but `forever` is Infinity. */
export function parseWait(option: string, text: string): number {
  if (text === 'forever') return Number.POSITIVE_INFINITY;
  if (Number.isSafeInteger(millisecondsOf(text))) return parseDuration(option, text);
  throw new OptionError(option, `give ${WANTED}, or forever, not '${text}'`);
}
