/**
 * Cancels several requests at once. Each cancel runs as a request of its own, with the caller's
 * credentials, so it meets the same checks and limits, and all of them can share one log entry.
 */
import { Commands } from '../../../schema/commands.js';
import { HTTP_CANCELS_MAX } from '../../limits.js';
import { localHop } from '../../shards/hop.js';
import { BadParameter, type Values, withQuery } from '../api/requests.js';
import { HttpHeader } from '../api/route.js';
import { answerBad, answerJsonText, type NodeInfo } from '../requests/answer.js';
import { type HttpCall, NO_ROUTING } from '../requests/http-call.js';

const PATH = Commands.Cancel.http?.path ?? '';

export function cancelMany(
  call: HttpCall,
  body: Values,
  serve: (inner: HttpCall) => void,
  nodeInfo: () => NodeInfo,
): void {
  const values = withQuery(body, call.head.query, []);
  const requestIds = body.get('request_ids') as readonly string[];
  const tooMany = `has ${requestIds.length} ids; give at most ${HTTP_CANCELS_MAX}`;
  if (values instanceof BadParameter) answerBad(call, nodeInfo(), values.field, values.message);
  else if (requestIds.length > HTTP_CANCELS_MAX)
    answerBad(call, nodeInfo(), 'request_ids', tooMany);
  else cancelEach(call, requestIds, serve, nodeInfo);
}

function cancelEach(
  call: HttpCall,
  requestIds: readonly string[],
  serve: (inner: HttpCall) => void,
  nodeInfo: () => NodeInfo,
): void {
  const hop = {
    method: 'DELETE',
    query: '',
    headers: { [HttpHeader.Deadline]: call.head.deadline },
    body: Buffer.alloc(0),
    routing: call.routing ?? NO_ROUTING,
    waitMs: 0,
    isStream: false,
  };
  const replies = requestIds.map((id) => {
    const path = PATH.replace('{request_id}', () => encodeURIComponent(id));
    return localHop(call, { ...hop, path }, serve);
  });
  Promise.all(replies)
    .then((all) => {
      if (all.includes(null)) call.abort();
      const results = all.map((reply) => reply?.text).join();
      answerJsonText(call, nodeInfo(), 200, `{"results":[${results}]}`);
    })
    .catch(call.onError);
}
