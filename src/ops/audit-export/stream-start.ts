/** Finds where the audit stream begins, and warns if older events may be missing from it. */
import { setTimeout as delay } from 'node:timers/promises';
import { ErrorCode, HoldfastError, isHoldfastError } from '../../client/errors.js';
import type { AuditPages, WirePage } from '../../client/streams/audit-pages.js';
import { BadTime, readRange } from '../../views/history/time-range.js';

const FOR_A_TIME = 'holdfast history takes a time';
const RETRY_MS = 500;
const YEAR_MS = 365 * 86_400_000;

/** The time of the first event from `revision` on that the caller may see; '' if it is unknown. */
async function timeOfRevision(pages: AuditPages, revision: number): Promise<string> {
  const page = await pages
    .page({ prefix: '', from: revision, limit: 1, waitMs: 0 })
    .catch(() => undefined);
  const unixMs = page?.events[0]?.['wall_time_ms'];
  return typeof unixMs === 'number' ? new Date(unixMs).toJSON() : '';
}

/**
 * The oldest revision that any member has; null if the pages were closed. With `needsAll`, it
 * rejects with NO_QUORUM if a member that may have older events does not answer.
 */
export async function oldestOf(
  pages: AuditPages,
  note: (text: string) => void,
  needsAll = false,
): Promise<number | null> {
  const start = await pages.oldest();
  if (start === undefined || start.revision <= 1) return start?.revision ?? null;
  const { revision, silent } = start;
  const time = await timeOfRevision(pages, revision);
  const why =
    silent.length === 0
      ? 'older events are not retained, or are behind a gap'
      : `older events may be on node ${silent.join(', ')}, which did not answer`;
  if (needsAll && silent.length > 0) {
    await delay(RETRY_MS);
    throw new HoldfastError(ErrorCode.NoQuorum, { message: `${why}; --skip-lost gives them up` });
  }
  note(`the audit stream begins at revision ${revision}${time && `, at ${time}`}; ${why}`);
  return revision;
}

/** Words a COMPACTED in the middle of the stream, where the page at `from` was wanted. */
export function asGap(error: unknown, from: number | null): unknown {
  if (!isHoldfastError(error, 'COMPACTED')) return error;
  const { number, details, outcome } = error;
  const gap = `no member has the events from revision ${from}`;
  const message = `${gap}; go on with --from ${details.oldestRevision}`;
  return new HoldfastError(number, { message, details, outcome });
}

/** True for the digits of a recent date, of seconds or ms since 1970, or with a leading zero. */
function looksLikeTime(digits: string): boolean {
  try {
    const { sinceMs } = readRange({ at: digits }, { nowMs: Date.now(), isUtc: true });
    return Date.now() - sinceMs < YEAR_MS;
  } catch (error) {
    if (error instanceof BadTime) return digits.startsWith('0');
    throw error;
  }
}

/** A note if `--from`, as it was typed, is probably not what the user means; otherwise null. */
export function doubtAbout(typed: string, { revision }: WirePage): string | null {
  if (Number(typed) > revision + 1) {
    return `revision ${typed} has not been reached: the newest is ${revision}; ${FOR_A_TIME}`;
  }
  return looksLikeTime(typed) ? `--from ${typed} is taken as a revision; ${FOR_A_TIME}` : null;
}
