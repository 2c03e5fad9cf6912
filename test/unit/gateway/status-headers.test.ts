/** Every 401 has WWW-Authenticate, and every 429 and 503 has Retry-After. */
import t from 'tap';
import type { HttpEngine, HttpHandlers } from '../../../src/gateway/http/engines/engine.js';
import { refusalResponse, withPolicy } from '../../../src/gateway/http/engines/refusals.js';
import { answerError, answerJson } from '../../../src/gateway/http/requests/answer.js';
import {
  type Headers,
  HttpCall,
  type ResponsePort,
} from '../../../src/gateway/http/requests/http-call.js';
import { RequestHead } from '../../../src/gateway/http/requests/request-head.js';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { UNKNOWN_ORIGIN } from '../../../src/replica/base/origin.js';
import { ErrorCode } from '../../../src/schema/errors.js';

const NODE = { nodeId: 1, leaderId: 1 };
const CHALLENGE = [401, 'www-authenticate', 'Bearer realm="holdfast"'];

/** The status with which `serve` answers, followed by the headers that are tested here. */
function answerOf(serve: (call: HttpCall) => void, peer = UNKNOWN_ORIGIN): unknown[] {
  const answer: unknown[] = [];
  const respond = (status: number, headers: Headers, _body: unknown): void => {
    answer.push(status, ...headers.filter(([name]) => /^(retry|www)-/.test(name)).flat());
  };
  serve(new HttpCall(new RequestHead('GET', '/v1/ws', '', peer), { respond } as ResponsePort));
  return answer;
}

t.test('a refused connection is told when to retry', async (t) => {
  for (const refusal of ['full', 'address_limit'] as const) {
    t.match(refusalResponse(refusal), /^HTTP\/1.1 429 .*\r\nretry-after: 1\r\n/s);
  }
});

t.test('a refused certificate gets a challenge, also in a WebSocket upgrade', async (t) => {
  let handlers!: HttpHandlers;
  const engine = { createServer: (given: HttpHandlers) => (handlers = given) };
  withPolicy(engine as unknown as HttpEngine, OPEN_POLICY, '').createServer({} as HttpHandlers);
  const peer = { ...UNKNOWN_ORIGIN, isTls: true, certificateFault: 'CERT_HAS_EXPIRED' };
  t.strictSame(
    answerOf((call) => handlers.onCall(call), peer),
    CHALLENGE,
  );
  t.strictSame(
    answerOf((call) => handlers.onUpgrade(call, () => t.fail()), peer),
    CHALLENGE,
  );
});

t.test('the header follows from the status alone, as for /readyz or another shard', async (t) => {
  t.strictSame(
    answerOf((call) => answerJson(call, NODE, 401, {})),
    CHALLENGE,
  );
  for (const status of [429, 503]) {
    t.strictSame(
      answerOf((call) => answerJson(call, NODE, status, {})),
      [status, 'retry-after', '1'],
    );
  }
});

t.test('a more exact value replaces the default', async (t) => {
  const limit = (call: HttpCall) =>
    answerError(call, NODE, ErrorCode.Limit, '', { retry_after_ms: 2_001 });
  t.strictSame(answerOf(limit), [429, 'retry-after', '3']);
  const secret = (call: HttpCall) =>
    answerError(call, NODE, ErrorCode.Unauthenticated, '', {}, 'Secret');
  t.strictSame(answerOf(secret), [401, 'www-authenticate', 'Secret']);
});
