/** Durations, counts, sizes and times of day as people read them. */

export const NO_VALUE = '–';

const DURATION_UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
  ['s', 1],
] as const;
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const COUNTS = new Intl.NumberFormat('en-US');
const ROUNDED = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat('en-US', {
  maximumSignificantDigits: 3,
  notation: 'compact',
});

/** The two greatest units, rounded down: `250ms`, `4.2s`, `59m 54s`, `2d 3h`. */
export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.floor(ms))}ms`;
  if (ms < 10_000) return `${Math.floor(ms / 100) / 10}s`;
  const seconds = Math.floor(ms / 1_000);
  const at = DURATION_UNITS.findIndex(([, size]) => seconds >= size);
  const [unit, size] = DURATION_UNITS[at] ?? ['s', 1];
  const [smallUnit, smallSize] = DURATION_UNITS[at + 1] ?? ['', 1];
  const small = Math.floor((seconds % size) / smallSize);
  return `${Math.floor(seconds / size)}${unit}${small === 0 ? '' : ` ${small}${smallUnit}`}`;
}

export function formatLatency(ms: number): string {
  return ms < 1_000 ? `${ROUNDED.format(ms)} ms` : `${ROUNDED.format(ms / 1_000)} s`;
}

export function formatCount(count: number): string {
  return COUNTS.format(count);
}

/** `1 lock` or `1,200 locks`. */
export function counted(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/** `12.3K`, for axes and legends. */
export function formatCompact(value: number): string {
  return COMPACT.format(Math.round(value * 10) / 10);
}

export function formatBytes(bytes: number): string {
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${ROUNDED.format(bytes / 1_024 ** power)} ${BYTE_UNITS[power]}`;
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
