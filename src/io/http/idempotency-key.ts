/**
 * Which values of Idempotency-Key can be believed to be what the caller sent.
 *
 * Owns: the rule. Two keys that arrive as one would be given one lease (invariant I1), and
 * uWebSockets.js cuts bytes from 0x80 up off both ends of a header before it shows it. So a key is
 * ASCII, as RFC 9110 §5.5 asks, and one that looks like the rest of another is refused too.
 * Never: certainty, but for a key in quotes (docs/TRACK_RECORD.md). Used by: http-door.ts.
 */

const PRINTABLE = /^[\x20-\x7e]*$/;
/** What is left of `北京-42` or `job-é`. */
const DANGLING = /^[-_.:/]|[-_.:/]$/;
/** From this length on it may be a random token in base64, which begins and ends with anything. */
const TOKEN_LENGTH_MIN = 20;

/** What is wrong with a key, as advice; '' for nothing. */
export function keyFault(key: string): string {
  if (!PRINTABLE.test(key)) return 'give printable ASCII, or any text as request_id in the body';
  if (key.length >= TOKEN_LENGTH_MIN || !DANGLING.test(key)) return '';
  return `'${key}' may have lost what is not ASCII at an end: put it in quotes, or give request_id`;
}
