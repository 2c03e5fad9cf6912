/**
 * Validates the Idempotency-Key header.
 *
 * If two different keys arrived as the same text, both callers would get the same lease (I1).
 * Clients and proxies disagree on how to encode non-ASCII bytes, so a key must be printable ASCII
 * (RFC 9110 §5.5).
 */
import { Commands } from '../../../schema/commands.js';
import type { Route } from '../api/route.js';
import type { RequestHead } from './request-head.js';

export const KEY_WITH_SEQUENCE = 'cannot go with sequence';

const PRINTABLE = /^[\x20-\x7e]*$/;
/** A replay of these commands reveals a lease id or a session secret. */
const GRANTING: readonly unknown[] = [
  Commands.Acquire,
  Commands.SessionOpen,
  Commands.SessionTakeOver,
];

/**
 * What is wrong with the request's key, or ''.
 *
 * @param mayBeCut true under uWebSockets.js, which removes non-ASCII bytes from the ends of header
 *   values. Any key may then be what is left of several, as `42` is of `北京42` and `上海42`.
 */
export function keyFault(route: Route, head: RequestHead, mayBeCut: boolean): string {
  const { key, hasTwoKeys } = head;
  if (!route.isNamed) return '';
  if (hasTwoKeys) return 'the header was sent twice with different values; send one';
  if (key === '') return '';
  if (!PRINTABLE.test(key)) return 'give printable ASCII, or any text as request_id in the body';
  if (!mayBeCut || !GRANTING.includes(route.command)) return '';
  return (
    'this node’s uWebSockets.js can take different keys for the same one; give the key as ' +
    'request_id in the body, or start the node with --http-engine node'
  );
}
