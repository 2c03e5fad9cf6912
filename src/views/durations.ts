/** Reads durations as people type them: 250ms, 5s, 1m30s, 1h2m3s. Only 0 needs no unit. */

/** From the largest to the smallest, which is the order in which they may appear. */
const UNIT_MS = { d: 86_400_000n, h: 3_600_000n, m: 60_000n, s: 1_000n, ms: 1n };
const DECIMALS = 6;
const SCALE = 10n ** BigInt(DECIMALS);
const PARTS = Object.keys(UNIT_MS).map((unit) => `(?:(\\d{1,12}(?:\\.\\d{1,6})?)${unit})?`);
const PATTERN = new RegExp(`^(?=.)${PARTS.join('')}$`);

/** NaN for other text. It sums in integers, because 16.1 * 1000 is not whole in floating point. */
export function millisecondsOf(text: string): number {
  const numbers = PATTERN.exec(text === '0' ? '0s' : text)?.slice(1);
  if (numbers === undefined) return Number.NaN;
  const scaled = Object.values(UNIT_MS).reduce((sum, unitMs, at) => {
    const [whole = '', fraction = ''] = (numbers[at] ?? '0').split('.');
    return sum + BigInt(whole + fraction.padEnd(DECIMALS, '0')) * unitMs;
  }, 0n);
  return scaled % SCALE === 0n ? Number(scaled / SCALE) : Number.NaN;
}
