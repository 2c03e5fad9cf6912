/** Converts between dates and ms since 1970. It is the only view with Date, and reads no clock. */

/** How far the zone of this process is ahead of UTC at a time, in ms. */
export function localOffsetAt(unixMs: number): number {
  return -new Date(unixMs).getTimezoneOffset() * 60_000;
}

/** `2027-01-08T03:12:00.000Z`. */
export function isoText(unixMs: number): string {
  return new Date(unixMs).toISOString();
}

/** The start of a day in UTC; null if there is no such day since 1970. Months begin at 1. */
export function midnightOf(year: number, month: number, day: number): number | null {
  const midnight = new Date(Date.UTC(year, month - 1, day));
  return year >= 1970 && midnight.getUTCMonth() + 1 === month ? midnight.getTime() : null;
}
