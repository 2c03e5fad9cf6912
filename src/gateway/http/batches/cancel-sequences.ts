/**
 * Cancels acquires of a session by their sequences. Each cancel runs as a request of its own, so it
 * meets the same checks and limits, and all of them can share one log entry.
 */
import { HTTP_CANCELS_MAX } from '../../limits.js';
import { BadParameter, type Values, withQuery } from '../api/requests.js';
import { CANCEL_SEQUENCE } from '../api/routes.js';
import { answerBad } from '../requests/answer.js';
import type { HttpCaller } from '../requests/authentication.js';
import type { HttpCall } from '../requests/http-call.js';
import { BatchResponse } from './batch-response.js';
import type { BatchHost } from './batch-route.js';

/** A cancel never waits behind batches, and delays none. */
const NO_QUEUE = { count: (): void => undefined };

export function cancelSequences(
  host: BatchHost,
  call: HttpCall,
  caller: HttpCaller,
  sessionId: string,
  body: Values,
): void {
  const values = withQuery(body, call.head.query, []);
  const sequences = body.get('sequences') as readonly number[];
  if (values instanceof BadParameter) {
    answerBad(call, host.nodeInfo(), values.field, values.message);
    return;
  }
  if (sequences.length > HTTP_CANCELS_MAX || sequences.includes(0)) {
    const message = `give 1 to ${HTTP_CANCELS_MAX} sequences, each from 1`;
    answerBad(call, host.nodeInfo(), 'sequences', message);
    return;
  }
  const response = new BatchResponse(call, sequences.length, host.nodeInfo, NO_QUEUE);
  for (const sequence of sequences) {
    const item = response.add(call.head);
    [item.credential, item.routing] = [call.credential, call.routing];
    item.onError = (error) => host.fail(item, error);
    item.guard(() => {
      if (!host.isAdmitted(item, caller, CANCEL_SEQUENCE)) return;
      const own = new Map([['sequence', sequence]]);
      host.operations.start(item, caller, CANCEL_SEQUENCE, sessionId, own);
    });
  }
}
