/** Latencies, counts and times of day as the dashboard shows them. */

export const NO_VALUE = '–';

const COUNTS = new Intl.NumberFormat('en-US');
const ROUNDED = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat('en-US', {
  maximumSignificantDigits: 3,
  notation: 'compact',
});

export function formatLatency(ms: number): string {
  return ms < 1_000 ? `${ROUNDED.format(ms)} ms` : `${ROUNDED.format(ms / 1_000)} s`;
}

export function formatCount(count: number): string {
  return COUNTS.format(count);
}

/** `12.3K`, for axes and legends. */
export function formatCompact(value: number): string {
  return COMPACT.format(Math.round(value * 10) / 10);
}

/** Local time with its date, such as `2026-03-05 14:03:09`. */
export function formatDateTime(unixMs: number): string {
  const offsetMs = new Date(unixMs).getTimezoneOffset() * 60_000;
  return new Date(unixMs - offsetMs).toISOString().slice(0, 19).replace('T', ' ');
}

/** Local time such as `14:03:09`, after the date unless that is today. */
export function formatTime(unixMs: number, nowMs = Date.now()): string {
  const date = new Date(unixMs);
  const time = date.toTimeString().slice(0, 8);
  if (date.toDateString() === new Date(nowMs).toDateString()) return time;
  return `${date.toLocaleDateString('en-US', { month: 'short', day: 'numeric' })} ${time}`;
}
