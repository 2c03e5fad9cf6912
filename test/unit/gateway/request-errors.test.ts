/** An exception ends its request, unless it comes out of the replica. */
import t from 'tap';
import { HttpCall, type ResponsePort } from '../../../src/gateway/http/requests/http-call.js';
import { failCall } from '../../../src/gateway/http/requests/request-errors.js';
import { RequestHead } from '../../../src/gateway/http/requests/request-head.js';
import { inReplica } from '../../../src/gateway/upstream/in-replica.js';

function callWith(statuses: number[]): HttpCall {
  const port = {
    respond: (status: number) => void statuses.push(status),
  } as unknown as ResponsePort;
  const call = new HttpCall(new RequestHead('GET', '/', ''), port);
  const logger = { error: () => undefined };
  call.onError = (error) => failCall(call, error, { nodeId: 1, leaderId: 1 }, logger);
  return call;
}

function fail(): never {
  throw new TypeError('a bug');
}

t.test('a gateway exception is answered, and a replica exception is rethrown', async (t) => {
  const statuses: number[] = [];
  callWith(statuses).guard(fail);
  t.strictSame(statuses, [500]);
  const thrown = { name: 'AssertionError', message: /the replica threw: TypeError: a bug/ };
  t.throws(() => callWith(statuses).guard(() => inReplica(fail)), thrown);
  t.strictSame(statuses, [500]);
});
