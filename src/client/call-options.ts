/**
 * The deadline option that every call has, and its checks.
 *
 * A deadline is the remaining time in ms. A value that is out of range is refused with BAD_REQUEST
 * before anything is sent.
 */
import { REQUEST_DEADLINE_DEFAULT_MS, REQUEST_DEADLINE_MAX_MS } from '../limits.js';
import { checkFlag, checkOptions, shown } from './arguments.js';
import { badRequest } from './errors.js';
import { optionOfField } from './field-options.js';

/** Options of calls that only have a deadline. */
export interface CallOptions {
  /** Milliseconds until the call is failed, 1 … 60,000; default 10,000. */
  readonly deadlineMs?: number;
}

/** The names of CallOptions. */
export const CALL_OPTIONS: readonly (keyof CallOptions)[] = ['deadlineMs'];

/** The deadline of a call in ms. Throws BAD_REQUEST `deadline_ms`. */
export function checkDeadline(value: number | undefined): number {
  if (value === undefined) return REQUEST_DEADLINE_DEFAULT_MS;
  return checkMs('deadline_ms', value, REQUEST_DEADLINE_MAX_MS);
}

/**
 * The deadline of a release or a close: a number, or `{ deadlineMs }` as in every other call. A
 * longer one than a request may have is shortened, so that a lock is never kept for that reason.
 */
export function checkEndDeadline(
  call: string,
  given: number | CallOptions | undefined,
  absentMs: number,
): number {
  const isNumber = typeof given === 'number';
  const value = isNumber ? given : checkOptions(call, given, CALL_OPTIONS).deadlineMs;
  if (value === undefined) return absentMs;
  const isLong = typeof value === 'number' && value > REQUEST_DEADLINE_MAX_MS;
  return isLong ? REQUEST_DEADLINE_MAX_MS : checkDeadline(value);
}

/** Options of a release. */
export interface ReleaseOptions extends CallOptions {
  /** Requests of the work may still be under way, so the lease's `lockDelayMs` follows. */
  readonly unfinished?: boolean;
}

/** The deadline of a release or close, and its one flag. Throws BAD_REQUEST. */
export function checkEnd<Flag extends string>(
  call: string,
  flag: Flag,
  given: number | (CallOptions & Partial<Record<Flag, boolean>>) | undefined,
  absentMs: number,
): readonly [deadlineMs: number, isSet: boolean] {
  if (given === undefined || typeof given === 'number') {
    return [checkEndDeadline(call, given, absentMs), false];
  }
  const { [flag]: value, ...rest } = checkOptions(call, given, [...CALL_OPTIONS, flag]);
  return [checkEndDeadline(call, rest as CallOptions, absentMs), checkFlag(flag, value)];
}

/** The deadline of a release as checkEndDeadline gives it, and its flag. Throws BAD_REQUEST. */
export function checkRelease(
  given: number | ReleaseOptions | undefined,
  absentMs: number,
): { readonly deadlineMs: number; readonly unfinished: boolean } {
  const [deadlineMs, unfinished] = checkEnd('release', 'unfinished', given, absentMs);
  return { deadlineMs, unfinished };
}

/** A number of ms from 1 to `greatest`. Throws BAD_REQUEST `field`. */
export function checkMs(field: string, value: number, greatest: number): number {
  if (typeof value === 'number' && value >= 1 && value <= greatest) return value;
  throw badRequest(field, `${optionOfField(field)} is ${shown(value)}, wanted 1 to ${greatest}`);
}
