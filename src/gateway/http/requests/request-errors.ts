/**
 * Decides whether an exception during an HTTP request ends the request or the node.
 *
 * An exception in the gateway ends the request with status 500. An exception from the replica, or a
 * failed assertion, may have left replicated state half changed, and ends the node.
 */
import { AssertionError } from '../../../collections/assert.js';
import type { Logger } from '../../../observe/logger.js';
import { describeError } from '../../upstream/in-replica.js';
import { answerInternalError, type NodeInfo } from './answer.js';
import type { HttpCall } from './http-call.js';

/** Logs the exception and answers the call. Rethrows a broken invariant. */
export function failCall(
  call: HttpCall,
  error: unknown,
  node: NodeInfo,
  logger: Pick<Logger, 'error'>,
): void {
  if (error instanceof AssertionError) throw error;
  // The path is not logged: it may hold a lease id, which is a secret.
  logger.error({ method: call.head.method, error: describeError(error) }, 'an HTTP request failed');
  answerInternalError(call, node);
}
