/**
 * HTTP libraries may silently repeat a request after status 408. OkHttp does not if the response
 * has Retry-After, but browsers ignore that header.
 */
import t from 'tap';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { loneGateways } from './lone-gateways.js';

const CHROMIUM = { 'user-agent': 'Mozilla/5.0 (X11) HeadlessChrome/156.0.0.0 Safari/537.36' };
const OKHTTP = { 'user-agent': 'okhttp/4.12.0' };
const ACQUIRE = '/v1/locks/a%2F1/acquire?shard=a';

for (const entry of ['a', 'b'] as const) {
  t.test(`a timeout in the shard a is not repeated when ${entry} is asked`, async (t) => {
    const shards = await loneGateways(t);
    const { main, a, ask, urlOf } = shards;
    main.move('a/', a);
    await ask(a, `POST ${ACQUIRE}`, { ttl_ms: 600_000 });
    const send = async (body: object, headers: object) => {
      const response = await fetch(urlOf(shards[entry], ACQUIRE), {
        method: 'POST',
        headers: { 'content-type': 'application/json', ...headers },
        body: JSON.stringify(body),
      });
      const { error } = JSON.parse(await response.text());
      return [response.status, error.code, response.headers.get('retry-after')];
    };
    const timeOut = async (headers: object, more = {}) => {
      const answer = send({ wait_ms: 1_000, ...more }, headers);
      await waitFor('the wait', async () => (await ask(a, 'GET /v1/locks/a%2F1')).queue.length > 0);
      a.node.pass(2_000);
      return answer;
    };
    const usual = [408, 'WAIT_TIMEOUT', '1'];
    const keyed = { ...CHROMIUM, 'idempotency-key': 'header' };
    t.strictSame(await timeOut({}), usual);
    t.strictSame(await timeOut(OKHTTP), usual);
    t.strictSame(await timeOut(CHROMIUM), [409, 'WAIT_TIMEOUT', null]);
    t.strictSame(await timeOut(CHROMIUM, { request_id: 'body' }), usual);
    t.strictSame(await timeOut(keyed), usual);
    t.strictSame(await send({ wait_ms: 1_000 }, keyed), usual, 'a repeat with a key does not wait');

    t.strictSame(await send({ not_after: 1 }, OKHTTP), [408, 'DEADLINE_PASSED', '1']);
    t.strictSame(await send({ not_after: 1 }, CHROMIUM), [409, 'DEADLINE_PASSED', null]);
  });
}
