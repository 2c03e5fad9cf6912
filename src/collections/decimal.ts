/**
 * Formats tokens and revisions on hot paths. V8 formats a number from 2^31 up as a double, which
 * takes twice as long as its two halves. Consecutive tokens share the upper half.
 */
const HALF = 1e9;

let upper = 0;
let upperText = '';

/** As `String(value)`, for a whole number from 0 to 2^53 - 1. */
export function decimalOf(value: number): string {
  if (value < HALF) return `${value}`;
  let lower = value - upper * HALF;
  if (lower < 0 || lower >= HALF) {
    lower = value % HALF;
    upper = (value - lower) / HALF;
    upperText = `${upper}`;
  }
  return upperText + `${(lower + HALF) | 0}`.slice(1);
}
