/**
 * Reads the range of a history query from times as people type them. A time covers its smallest
 * unit: `03:12` means that whole minute, and a date that whole day.
 */
import { millisecondsOf } from '../durations.js';
import { localOffsetAt, midnightOf } from './calendar.js';

/** In ms since 1970, both included. A null end is the present. */
export interface TimeRange {
  readonly sinceMs: number;
  readonly untilMs: number | null;
}

/** A number is in ms since 1970. */
export type GivenTimes = Partial<Record<'at' | 'since' | 'until', string | number | undefined>>;

/** The present, and whether a time without a zone is in UTC or in the zone of this process. */
export interface TimeBasis {
  readonly nowMs: number;
  readonly isUtc: boolean;
}

export class BadTime extends Error {
  constructor(
    readonly field: keyof GivenTimes,
    message: string,
  ) {
    super(message);
  }
}

type Period = readonly [firstMs: number, lastMs: number];
type Parts = Readonly<Record<string, string | undefined>>;

const [MINUTE_MS, HOUR_MS, DAY_MS] = [60_000, 3_600_000, 86_400_000];
/** The length of a range whose start is not given. */
const DEFAULT_MS = HOUR_MS;
/** The clock of the caller may be behind that of the cluster by this much. */
const SKEW_MS = MINUTE_MS;
/** The greatest time that a Date can have, less a day for the zone. */
const TIME_MS_MAX = 8_640_000_000_000_000 - DAY_MS;
const FORMS = 'give a time such as 03:12, 2h (ago), yesterday, 2027-01-08 or 2027-01-08T03:12:00Z';

/** Without separators, month and day need two digits each. */
const YEAR = String.raw`(?<year>\d{4})(?:[-/](?=\d\d?[-/])|(?=\d{4}))`;
const DATE = String.raw`${YEAR}(?<month>\d\d?)[-/]?(?<day>\d\d?)`;
const DAY = `(?:${DATE}|(?<word>today|yesterday))`;
const SECOND = String.raw`(?::?(?<second>\d\d)(?:[.,](?<fraction>\d{1,9}))?)?`;
const CLOCK = String.raw`(?<hour>\d\d?)(?::?(?<minute>\d\d)${SECOND})?`;
const OFFSET = String.raw`(?<sign>[+-])(?<hours>[01]\d)(?::?(?<minutes>[0-5]\d))?`;
const ZONE = `(?<zone>z|utc|gmt|(?:utc|gmt)?${OFFSET})`;
const TIME = `${CLOCK}(?: ?(?<half>am|pm))?`;
const PATTERN = new RegExp(`^${DAY}?(?:(?:^|[t _])${TIME})?(?: ?${ZONE})?$`);

/** The zone's offset from UTC; null for the zone of this process. */
function offsetOf(
  { zone, sign, hours = '0', minutes = '0' }: Parts,
  isUtc: boolean,
): number | null {
  if (zone === undefined) return isUtc ? 0 : null;
  return (sign === '-' ? -1 : 1) * (Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS);
}

/** The moments at which a clock shows `shownMs`. Daylight saving time can make them two or none. */
function momentsOf(shownMs: number, offsetMs: number | null): number[] {
  if (offsetMs !== null) return [shownMs - offsetMs];
  const moments = [-DAY_MS, DAY_MS].map((away) => shownMs - localOffsetAt(shownMs + away));
  return moments.filter((moment) => moment + localOffsetAt(moment) === shownMs);
}

/** The ms since midnight, and the length of the last unit that was given. Null if it is no time. */
function clockOf({ hour, minute, second, fraction, half }: Parts): Period | null {
  if (hour === undefined) return [0, DAY_MS];
  const [hours, minutes, seconds] = [Number(hour), Number(minute ?? 0), Number(second ?? 0)];
  if (hours > (half ? 12 : 23) || minutes > 59 || seconds > 59) return null;
  const fromMidnight = half ? (hours % 12) + (half === 'pm' ? 12 : 0) : hours;
  const ms = Number((fraction ?? '').padEnd(3, '0').slice(0, 3));
  const unitMs = fraction ? 1 : second ? 1_000 : minute ? MINUTE_MS : HOUR_MS;
  return [fromMidnight * HOUR_MS + minutes * MINUTE_MS + seconds * 1_000 + ms, unitMs];
}

/** The midnights that the text may mean, as a clock in UTC would show them, the earliest first. */
function daysOf({ year, month, day, word }: Parts, shownMs: number): number[] {
  const today = Math.floor(shownMs / DAY_MS) * DAY_MS;
  if (word !== undefined) return [word === 'today' ? today : today - DAY_MS];
  if (year === undefined) return [today - DAY_MS, today, today + DAY_MS];
  const midnight = midnightOf(Number(year), Number(month), Number(day));
  return midnight === null ? [] : [midnight];
}

/** The periods that a date or a time of day may mean. `nearMs` is within a day of them. */
function periodsOf(text: string, basis: TimeBasis, nearMs: number): Period[] {
  const parts: Parts = PATTERN.exec(text)?.groups ?? {};
  const hasDay = (parts['year'] ?? parts['word']) !== undefined;
  // A bare number such as 0312 or 3 could be a time, a duration or a revision.
  const clock = hasDay || (/:|[ap]m/.test(text) && parts['hour']) ? clockOf(parts) : null;
  if (clock === null) return [];
  const offsetMs = offsetOf(parts, basis.isUtc);
  const aroundMs = hasDay ? basis.nowMs : nearMs;
  return daysOf(parts, aroundMs + (offsetMs ?? localOffsetAt(aroundMs))).flatMap((midnight) => {
    const [startMs, unitMs] = [midnight + clock[0], clock[1]];
    const [first, last] = [startMs, startMs + unitMs - 1].map((ms) => momentsOf(ms, offsetMs));
    // In some zones, a day begins at 01:00 once a year.
    const firstMs =
      first?.[0] ?? (unitMs === DAY_MS ? momentsOf(startMs + HOUR_MS, null)[0] : undefined);
    return firstMs === undefined ? [] : [[firstMs, last?.at(-1) ?? firstMs + unitMs - 1] as const];
  });
}

/** A time of day means its latest occurrence, or with `afterMs` the first that ends after that. */
function periodOf(field: keyof GivenTimes, given: GivenTimes, basis: TimeBasis, afterMs?: number) {
  const value = given[field];
  const { nowMs } = basis;
  const text = String(value).trim().toLowerCase().replace(/\s+/g, ' ');
  const point = (ms: number): Period => [Math.max(0, ms), Math.max(0, ms)];
  if (typeof value === 'number' && /^\d{10}(\.|$)/.test(text)) {
    throw new BadTime(field, `${text} looks like seconds; a number is in ms since 1970`);
  }
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= TIME_MS_MAX)
    return point(value);
  if (text === 'now') return point(nowMs);
  if (/^@?\d{13}$/.test(text)) return point(Number(text.replace('@', '')));
  if (/^@?\d{10}$/.test(text)) {
    const firstMs = Number(text.replace('@', '')) * 1_000;
    return [firstMs, firstMs + 999] as const;
  }
  const agoMs = /[a-z]/.test(text) ? millisecondsOf(text.replace(/^-| ?ago$| /g, '')) : Number.NaN;
  if (Number.isSafeInteger(agoMs)) return point(nowMs - agoMs);
  const periods = periodsOf(text, basis, afterMs ?? nowMs);
  const found =
    afterMs === undefined
      ? periods.findLast(([firstMs]) => firstMs <= nowMs + SKEW_MS)
      : periods.find(([, lastMs]) => lastMs >= afterMs);
  const period = found ?? periods[0];
  if (period !== undefined) return period;
  throw new BadTime(
    field,
    `${JSON.stringify(String(value))} cannot be read as a time that exists; ${FORMS}`,
  );
}

/** Throws BadTime. */
export function readRange(given: GivenTimes, basis: TimeBasis): TimeRange {
  const { at, since, until } = given;
  if (at !== undefined && (since ?? until) !== undefined) {
    throw new BadTime('at', 'give either a moment, or the start and end of a range');
  }
  const first = at === undefined ? 'since' : 'at';
  const start = given[first] === undefined ? undefined : periodOf(first, given, basis);
  const end = until === undefined ? undefined : periodOf('until', given, basis, start?.[0]);
  const sinceMs = start?.[0] ?? Math.max(0, (end?.[0] ?? basis.nowMs) - DEFAULT_MS);
  const untilMs = (at === undefined ? end : start)?.[1] ?? null;
  if (sinceMs > basis.nowMs + SKEW_MS) {
    const field = start === undefined ? 'until' : first;
    throw new BadTime(field, `${JSON.stringify(String(given[field]))} is in the future`);
  }
  if (untilMs !== null && untilMs < sinceMs) {
    throw new BadTime('until', 'the range would end before it begins');
  }
  return { sinceMs, untilMs };
}
