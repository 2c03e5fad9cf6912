/** Near the bound on stored results, the leader tells the HTTP callers without a session apart. */
import http from 'node:http';
import { json } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { FORWARDER_NAME } from '../../../src/wire/client/handshake.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { type Caller, LoneLeader, outcomeOf, times } from '../replica/access/lone-leader.js';
import { loneGateways, serve } from './lone-gateways.js';

/** Returns a function that posts on one connection. */
function connectionTo(t: Test, address: string, userAgent = 'busy') {
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  return (path: string, body: object, more = {}) =>
    new Promise<http.IncomingMessage>((resolve) => {
      const headers = { 'content-type': 'application/json', 'user-agent': userAgent, ...more };
      const options = { method: 'POST', agent, headers };
      http.request(`http://${address}${path}`, options, resolve).end(JSON.stringify(body));
    });
}

t.test('without sessions, a busy connection is slowed and another is served', async (t) => {
  const address = await serve(t, { node: new LoneLeader({ freeResultsMax: 400 }), clusterId: '' });
  const [busy, quiet] = [connectionTo(t, address), connectionTo(t, address)];
  const requests = Array.from({ length: 20 }, () => ({ acquire: { name: 'busy' } }));
  const send = async () => (await json(await busy('/v1/batch', { requests }))) as { statuses: [] };
  for (let count = 0; count < 25; count += 1) await send();
  t.equal((await send()).statuses.at(-1), 429);
  const items = ['1', '2', '3'].map((name) => ({ acquire: { name } }));
  matchExactly(t, await json(await quiet('/v1/batch', { requests: items })), {
    statuses: [200, 200, 200],
  });
});

t.test('so is a busy caller that opens a connection for each request', async (t) => {
  const address = await serve(t, { node: new LoneLeader({ freeResultsMax: 80 }), clusterId: '' });
  const statusOf = async (path: string, agent?: string) =>
    (await connectionTo(t, address, agent)(path, {})).statusCode;
  let status = 0;
  for (let count = 0; count < 80; count += 1) status = (await statusOf('/v1/locks/a/acquire'))!;
  const others = [await statusOf('/v1/sessions'), await statusOf('/v1/locks/b/acquire', 'curl')];
  t.strictSame([status, ...others], [429, 200, 200]);
});

t.test('only a gateway can name callers, and a principal cannot name another’s', async (t) => {
  const node = new LoneLeader({ freeResultsMax: 400 }).enable();
  node.change(Commands.QuotaSet, { scope: 'principal', subject: '*', resultsMax: 1_000 });
  const [shop, bank] = [node.principal('shop'), node.principal('bank')];
  const acquireAs = (caller: Caller, httpCaller: number): string => {
    const named = operationOf(Commands.Ping, { httpCaller });
    return outcomeOf(caller.burst([named, node.acquire(node.id())])[1]!);
  };
  const gatewayOf = (token: string) => node.connect(token, {}, { clientName: FORWARDER_NAME });
  const [gateway, plain] = [gatewayOf(shop), node.connect(shop)];
  times(200, (at) => [acquireAs(plain, 10 + at), acquireAs(gateway, 2)]);
  t.strictSame(
    [acquireAs(plain, 4), acquireAs(gateway, 2), acquireAs(gateway, 4)],
    ['LIMIT request', 'LIMIT request', 'OK'],
  );
  t.equal(acquireAs(gatewayOf(bank), 2), 'OK');
});

const BURST = 40;

/** Each returns a function that sends a burst of acquires, and says whether it was slowed. */
const BUSY_PROGRAMS = {
  async 'a session at the same gateway'(t: Test, address: string) {
    const post = connectionTo(t, address);
    const opened = await json(await post('/v1/sessions', { ttl_ms: 600_000 }));
    const { session_id, secret } = opened as { session_id: string; secret: string };
    const requests = times(BURST, () => ({ acquire: { name: 'busy', session_id } }));
    return async () => {
      const answer = await post('/v1/batch', { requests }, { 'holdfast-session-secret': secret });
      return ((await json(answer)) as { statuses: number[] }).statuses.includes(429);
    };
  },
  async 'a caller that the gateway does not see'(_t: Test, _address: string, node: LoneLeader) {
    const caller = node.connect();
    return async () => {
      const replies = caller.burst(times(BURST, () => node.acquire('busy')));
      return replies.map(outcomeOf).includes('LIMIT request');
    };
  },
};

for (const [kind, start] of Object.entries(BUSY_PROGRAMS)) {
  t.test(`many quiet callers are served beside ${kind}`, async (t) => {
    const node = new LoneLeader({ freeResultsMax: 1_200 });
    const address = await serve(t, { node, clusterId: '' });
    const sendBurst = await start(t, address, node);
    const quiet = times(20, (at) => connectionTo(t, address, `quiet-${at}`));
    const refused: string[] = [];
    let slowedRounds = 0;
    for (let round = 0; round < 24; round += 1) {
      if (await sendBurst()) slowedRounds += 1;
      const names = quiet.map((_, at) => `quiet-${round}-${at}`);
      const asked = quiet.map((post, at) => post(`/v1/locks/${names[at]}/acquire`, {}));
      for (const [at, answer] of (await Promise.all(asked)).entries()) {
        if (answer.resume().statusCode !== 200) refused.push(names[at]!);
      }
    }
    t.equal(refused.length, 0);
    t.ok(slowedRounds >= 8, 'the busy program is slowed meanwhile');
  });
}

t.test('callers are also told apart after a hop to another shard', async (t) => {
  const { main, a, urlOf } = await loneGateways(t);
  main.move('a/', a);
  a.node.change(Commands.SettingsSet, { changes: 'freeResultsMax=120' });
  const { host } = new URL(urlOf(main, ''));
  const [busy, quiet] = [connectionTo(t, host), connectionTo(t, host, 'quiet')];
  const statusOf = async (post: typeof busy, name: string) =>
    (await post(`/v1/locks/a%2F${name}/acquire`, {})).resume().statusCode;
  for (let count = 0; count < 120; count += 1) await statusOf(busy, 'busy');
  t.strictSame([await statusOf(busy, 'busy'), await statusOf(quiet, 'quiet')], [429, 200]);
});
