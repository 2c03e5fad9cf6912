/** What a batch refuses as a whole, and what only its item. */
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { HTTP_BATCH_ITEMS_MAX } from '../../../src/gateway/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { shardNumbered } from '../../../src/schema/shards/layout.js';
import { matchExactly } from '../../repo/match-exactly.js';
import type { LoneShard } from '../client/shards/lone-shards.js';
import { loneGateways } from './lone-gateways.js';

const take = (name: string, more = {}) => ({ acquire: { name, ...more } });

/** Lists a server as the HTTP port of the shard `a`. */
async function standIn(t: Test, shards: readonly LoneShard[], serve: http.RequestListener) {
  const server = http.createServer(serve);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const record = {
    ...shardNumbered(shards[0]!.node.replica.shards, 1),
    version: 1,
    http: [address],
  };
  for (const { node } of shards) {
    node.change(Commands.ShardLayout, { shardRecord: JSON.stringify(record) });
  }
}

t.test('a batch that is malformed or too large has no effect', async (t) => {
  const { main, ask } = await loneGateways(t);
  const requests = [take('x')];
  const cases: [string, string, object, object?][] = [
    ['requests', '', {}],
    ['requests', '', { requests: [] }],
    ['requests', '', { requests: take('x') }],
    ['requests', '', { requests: Array(HTTP_BATCH_ITEMS_MAX + 1).fill(take('x')) }],
    ['body', '', requests],
    ['atomic', '', { requests, atomic: true }],
    ['wait_ms', '?wait_ms=1', { requests }],
    ['idempotency-key', '', { requests }, { 'idempotency-key': 'whole' }],
    ['content-type', '', { requests }, { 'content-type': 'text/plain' }],
  ];
  for (const [field, query, body, headers] of cases) {
    const answer = await ask(main, `POST /v1/batch${query}`, body, headers);
    matchExactly(t, answer, { error: { code: 'BAD_REQUEST', field, outcome: 'none' } });
  }
  const large = Array(100).fill(take('x', { metadata: 'm'.repeat(1_000) }));
  const answer = await ask(main, 'POST /v1/batch', { requests: large });
  matchExactly(t, answer, { error: { code: 'TOO_LARGE', outcome: 'none' } });
  matchExactly(t, await ask(main, 'GET /v1/locks/x'), { holder: null, last_revision: null });
});

t.test('a bad item fails alone, and has no effect', async (t) => {
  const { main, ask } = await loneGateways(t);
  const cases: [string, unknown][] = [
    ['requests', null],
    ['requests', 'x'],
    ['requests', [take('x')]],
    ['requests', { renew: {} }],
    ['requests', { ...take('x'), release: { lease_id: '00'.repeat(16) } }],
    ['acquire', { acquire: 'x' }],
    ['name', { acquire: {} }],
    ['name', take('')],
    ['name', take('x\ud800')],
    ['lease_id', { release: { lease_id: 'x' } }],
    ['ttl', take('x', { ttl: 1 })],
    ['ttl_ms', { ...take('x'), ttl_ms: 1_000 }],
    ['deadline_ms', { ...take('x'), deadline_ms: 0 }],
    ['deadline_ms', { ...take('x'), deadline_ms: '5' }],
    ['session_secret', { ...take('x'), session_secret: 5 }],
    ['answer_queued', take('x', { wait_ms: 1 })],
    ['session_id', take('x', { wait_ms: 1, answer_queued: true })],
  ];
  const requests = [...cases.map(([, item]) => item), { ...take('good'), release: null }];
  const { results } = await ask(main, 'POST /v1/batch', { requests });
  t.strictSame(
    results.map(({ error }: { error?: { field: string } }) => error?.field),
    [...cases.map(([field]) => field), undefined],
  );
  matchExactly(t, results.at(-1), { name: 'good', held: true });
  matchExactly(t, await ask(main, 'GET /v1/locks/x'), { holder: null, last_revision: null });
});

t.test('each item goes to its own shard, or to the one that the batch names', async (t) => {
  const { main, a, ask } = await loneGateways(t);
  main.move('a/', a);
  const requests = [take('a/1'), take('1')];
  const { results } = await ask(main, 'POST /v1/batch', { requests });
  matchExactly(t, results, [{ shard: 'a' }, { shard: 'main' }]);
  t.not(results[0].request_id, results[1].request_id, 'each acquire is given its own id');
  const named = await ask(main, 'POST /v1/batch?shard=a', { requests: [take('a/2'), take('2')] });
  t.strictSame(named.statuses, [200, 421]);
});

t.test('the page of a proxy before another shard spoils only its own item', async (t) => {
  const { main, a, ask } = await loneGateways(t, ['a']);
  await standIn(t, [main, a], (_, response) => {
    response.writeHead(200, { 'holdfast-node': 1, connection: 'close' }).end('<h1>Sign in</h1>');
  });
  main.move('a/', a);
  const { results } = await ask(main, 'POST /v1/batch', { requests: [take('a/1'), take('1')] });
  matchExactly(t, results, [{ error: { outcome: 'unknown' } }, { held: true }]);
});

t.test('each item counts against the rate of its address, and the batch does not', async (t) => {
  const served = async (isBatched: boolean): Promise<number[]> => {
    const { main, ask } = await loneGateways(t);
    main.node.change(Commands.QuotaSet, { scope: 'address', subject: '*', rateMax: 5 });
    const requests = Array.from({ length: 20 }, (_, at) => take(`${at}`));
    const results = isBatched ? (await ask(main, 'POST /v1/batch', { requests })).results : [];
    for (const { acquire } of isBatched ? [] : requests) {
      results.push(await ask(main, `POST /v1/locks/${acquire.name}/acquire`, {}));
    }
    return results.map(({ error }: { error?: { code: string } }) => error?.code ?? 'granted');
  };
  const alone = await served(false);
  t.strictSame(new Set(alone), new Set(['granted', 'LIMIT']));
  t.strictSame(await served(true), alone);
});

t.test(
  'an item does not hold up its batch while it asks the former owner of its lock',
  async (t) => {
    const { main, a, b, ask } = await loneGateways(t, ['a']);
    await standIn(t, [main, a, b], () => undefined);
    main.move('a/', a);
    const { lease_id } = await ask(a, 'POST /v1/locks/a%2F1/acquire', { request_id: 'old' });
    await ask(a, `DELETE /v1/leases/${lease_id}`);
    a.move('a/', main);
    const { session_id, secret } = await ask(main, 'POST /v1/sessions?shard=main', {});
    for (const terms of [{ session_id }, {}]) {
      const id = (name: string) => `${name} ${'session_id' in terms}`;
      const requests = ['a/1', id('own')].map((name) =>
        take(name, { ...terms, request_id: id(name) }),
      );
      const headers = { 'holdfast-session-secret': secret, 'holdfast-deadline-ms': '60000' };
      const { results } = await ask(main, 'POST /v1/batch', { requests }, headers);
      const error = { code: 'UNKNOWN_OUTCOME', field: 'requests', request_id: id('a/1') };
      matchExactly(t, results, [{ error }, { held: true }]);
    }
  },
);
