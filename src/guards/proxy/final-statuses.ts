/**
 * The statuses after which a write has either taken effect or never will. Any status that is not
 * listed counts as unknown, because gateways invent their own, such as 460, 499 and 520 to 530.
 */
import { wrongArgument } from '../arguments.js';

/** A lower status is informational or invalid, and does not end a response. */
export const STATUS_LEAST = 200;
export const STATUS_GREATEST = 999;

/**
 * Inclusive ranges. They leave out 202 (queued), 408 (a gateway's timeout), and the 502, 503 and
 * 504 with which gateways report a connection that broke or timed out.
 */
const FINAL_BY_DEFAULT: readonly (readonly [number, number])[] = [
  [200, 201],
  [203, 407],
  [409, 431],
  [451, 451],
  [500, 501],
];

/** Throws BAD_REQUEST, with `name` as its field. */
export function checkStatus(name: string, status: number): number {
  if (Number.isInteger(status) && status >= STATUS_LEAST && status <= STATUS_GREATEST) {
    return status;
  }
  throw wrongArgument(name, status, `an HTTP status from ${STATUS_LEAST} to ${STATUS_GREATEST}`);
}

/** The default statuses and the `further` ones. Throws BAD_REQUEST `final_statuses`. */
export function finalStatusesWith(further: readonly number[] = []): ReadonlySet<number> {
  if (!Array.isArray(further)) throw wrongArgument('finalStatuses', further, 'an array of numbers');
  const statuses = new Set(further.map((status) => checkStatus('finalStatuses', status)));
  for (const [first, last] of FINAL_BY_DEFAULT) {
    for (let status = first; status <= last; status += 1) statuses.add(status);
  }
  return statuses;
}
