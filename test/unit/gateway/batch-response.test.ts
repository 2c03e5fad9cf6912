/** The body of a batch's answer. */
import t from 'tap';
import { BatchResponse } from '../../../src/gateway/http/batches/batch-response.js';
import { HttpCall, type ResponsePort } from '../../../src/gateway/http/requests/http-call.js';
import { RequestHead } from '../../../src/gateway/http/requests/request-head.js';
import { UNKNOWN_ORIGIN } from '../../../src/replica/base/origin.js';

function answerOf(results: readonly string[]): unknown {
  let body: unknown;
  const respond: ResponsePort['respond'] = (_status, _headers, given) => {
    body = given;
  };
  const head = new RequestHead('POST', '/v1/batch', '', UNKNOWN_ORIGIN);
  const call = new HttpCall(head, { respond } as ResponsePort);
  const node = () => ({ nodeId: 1, leaderId: 1 });
  const response = new BatchResponse(call, results.length, node, { count: () => undefined });
  for (const text of results) response.putFast(response.addFast(), 200, JSON.stringify(text));
  return body;
}

t.test('answers of any size and alphabet are whole, and outlast the next one', async (t) => {
  const batches = [['a'], ['é', '😀"', '東京'], Array(256).fill('東'.repeat(2_000)), ['b', 'c']];
  const bodies = batches.map(answerOf);
  t.strictSame(
    bodies.map((body) => JSON.parse(String(body))),
    batches.map((results) => ({ results, statuses: results.map(() => 200) })),
  );
});
