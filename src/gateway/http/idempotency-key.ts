/**
 * Validates the Idempotency-Key header.
 *
 * If two different keys arrived as the same text, both callers would get the same lease (I1).
 * Clients and proxies disagree on how to encode non-ASCII bytes, so a key must be printable ASCII
 * (RFC 9110 §5.5).
 */
import type { RequestHead } from './request-head.js';

const PRINTABLE = /^[\x20-\x7e]*$/;
/** Matches what remains of `北京-42` or `job-é` after a parser strips the non-ASCII bytes. */
const DANGLING = /^[-_.:/]|[-_.:/]$/;
/** A key this long may be a random base64 token, which can begin or end with punctuation. */
const TOKEN_LENGTH_MIN = 20;

/**
 * What is wrong with the request's key, or ''.
 *
 * @param mayBeCut true when the engine removes non-ASCII bytes from the ends of header values
 */
export function keyFault({ key, hasTwoKeys }: RequestHead, mayBeCut: boolean): string {
  if (hasTwoKeys) return 'the header was sent twice with different values; send one';
  if (key === '') return '';
  if (!PRINTABLE.test(key)) return 'give printable ASCII, or any text as request_id in the body';
  if (!mayBeCut || key.length >= TOKEN_LENGTH_MIN || !DANGLING.test(key)) return '';
  return `'${key}' may have lost what is not ASCII at an end: put it in quotes, or give request_id`;
}
