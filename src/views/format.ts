/** Durations, sizes and counts as people read them. A flag accepts each duration and size. */

const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
/** Shorter durations are given in hours. */
const DAYS_MIN = 5;

/** `count` is in the small unit, of which the large one has `ratio`. */
function twoUnits(count: number, ratio: number, large: string, small: string): string {
  const rest = count % ratio;
  return `${Math.floor(count / ratio)}${large}${rest === 0 ? '' : `${rest}${small}`}`;
}

/** `250ms`, `4.2s`, `3m20s`, `2h5m` or `30d12h`, rounded down. */
export function formatDuration(durationMs: number): string {
  const ms = Math.max(0, Math.round(durationMs));
  if (ms < 1_000) return `${ms}ms`;
  if (ms < 60_000) return `${Math.floor(ms / 100) / 10}s`;
  if (ms < 3_600_000) return twoUnits(Math.floor(ms / 1_000), 60, 'm', 's');
  if (ms < DAYS_MIN * 86_400_000) return twoUnits(Math.floor(ms / 60_000), 60, 'h', 'm');
  return twoUnits(Math.floor(ms / 3_600_000), 24, 'd', 'h');
}

/** `512MiB` or `1.5GiB`. */
export function formatSize(bytes: number): string {
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1_024 ** power).toFixed(1))}${BYTE_UNITS[power]}`;
}

/** `1 lock` or `1,200 locks`. */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
