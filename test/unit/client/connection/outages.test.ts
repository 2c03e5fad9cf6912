/** Which failures end a wait without a limit, and what the client says of the others. */
import t from 'tap';
import { Client } from '../../../../src/client/client.js';
import { connectWith } from '../../../../src/client/connect.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { beginFrame, endFrame } from '../../../../src/wire/client/frame.js';
import { encodeRefusal } from '../../../../src/wire/client/reply.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { LoneShard, loneShards } from '../shards/lone-shards.js';

const FOREVER = { waitMs: Number.POSITIVE_INFINITY, ttlMs: 300_000 };
const REPLACED = 'BAD_REQUEST endpoints';

/** A client with a queued wait. With shards, the lock is in `a`, and the endpoint is of `main`. */
async function standby(isSharded: boolean, aliases: string[] = []) {
  const site = loneShards();
  const { clock, network, main, run } = site;
  if (isSharded) {
    site.join();
    main.move('a/', site.a);
  }
  for (const alias of aliases) network.servers.set(alias, main);
  const warnings: string[] = [];
  const warn = (message: string) => void warnings.push(message);
  const environment = { clock, dial: network.dial, warn };
  const client = await run(connectWith({ endpoints: [main.address, ...aliases] }, environment));
  const held = await run((await site.connect()).acquire('a/1', { ttlMs: 300_000 }));
  const ends: string[] = [];
  const follow = (call: Promise<unknown>): void =>
    void call.then(
      () => ends.push('resolved'),
      ({ code, details }) => ends.push(`${code} ${details.field}`),
    );
  follow(client.acquire('a/1', FOREVER));
  await clock.advance(500);
  const route = (address: string, to?: LoneShard): void => {
    if (to === undefined) network.servers.delete(address);
    else network.servers.set(address, to);
    network.reset(address);
  };
  const stranger = new LoneShard(network, 'main', 0, 7);
  return { ...site, client, held, warnings, ends, follow, route, stranger };
}

t.test('a foreign endpoint beside an unreachable one is an outage', async (t) => {
  const { clock, main, stranger, route, ends, warnings } = await standby(false, ['alias:1']);
  route(main.address);
  route('alias:1', stranger);
  await clock.advance(10_000);
  t.strictSame(ends, []);
  t.match(warnings.join(), /alias:1 is of cluster 0707.*main:1 \(ECONNRESET\)/);
});

t.test('a wait that another cluster has ended is cancelled when its own returns', async (t) => {
  const { clock, main, stranger, route, ends, client, run } = await standby(false);
  route(main.address, stranger);
  await clock.advance(3_000);
  t.strictSame(ends, [REPLACED]);
  route(main.address, main);
  await clock.advance(3_000);
  t.equal((await run(client.get('a/1'))).waiters, 0);
});

t.test('a cancel and a release outlast a brief refusal of the credentials', async (t) => {
  const { clock, network, main, route, ends, follow, client, run } = await standby(false);
  const lease = await run(client.acquire('b'));
  route(main.address);
  network.servers.set(main.address, {
    onHangUp: () => undefined,
    onRequest: ({ wire, correlation }) => {
      const out = new OutBuffer();
      const position = beginFrame(out);
      encodeRefusal(out, correlation, ErrorCode.Unauthenticated);
      endFrame(out, position, 1);
      wire.send(out.take());
    },
  });
  follow(lease.release());
  await clock.advance(3_000);
  t.strictSame(ends, Array(2).fill('UNAUTHENTICATED undefined'));
  route(main.address, main);
  await clock.advance(3_000);
  t.equal((await run(client.get('a/1'))).waiters, 0);
  t.equal((await run(client.get('b'))).holder, null);
});

t.test('a cancel at another cluster ends with the session', async (t) => {
  const { clock, main, stranger, route, client } = await standby(false);
  route(main.address, stranger);
  await clock.advance(310_000);
  t.equal(Client.routerOf(client).home.cleanup.count, 0);
});

for (const how of ['restored', 'replaced by a cluster without shards']) {
  t.test(`waits and streams end when all shards were ${how}`, async (t) => {
    const { clock, all, main, stranger, route, ends, follow, client } = await standby(true);
    if (how === 'restored') for (const each of [stranger, ...all.slice(1)]) stranger.learn(each);
    for (const { address } of all) route(address);
    await clock.advance(1_000);
    for (const { address } of how === 'restored' ? all : [main]) route(address, stranger);
    await clock.advance(10_000);
    t.strictSame(ends, [REPLACED]);
    follow(client.acquire('x', FOREVER));
    follow(client.observe('a/1')[Symbol.asyncIterator]().next());
    follow(client.watchPrefix('')[Symbol.asyncIterator]().next());
    await clock.advance(10_000);
    t.strictSame(ends, Array(4).fill(REPLACED));
  });
}

t.test('a restored shard is an outage, also while the other shards are down', async (t) => {
  const { clock, main, a, b, stranger, route, ends, follow, client, warnings } =
    await standby(true);
  for (const each of [stranger, a, b]) stranger.learn(each);
  route(main.address, stranger);
  follow(client.acquire('x', FOREVER));
  await clock.advance(11_000);
  t.match(warnings.join(), /shard main.*shard rejoin/);
  for (const each of [a, b]) each.stop();
  await clock.advance(11_000);
  t.strictSame(ends, []);
});

t.test('each cause is a warning once a minute, and a short outage is none', async (t) => {
  const { clock, main, stranger, route, warnings } = await standby(false, ['alias:1']);
  route('alias:1');
  for (const to of [undefined, main, undefined, main]) {
    route(main.address, to);
    await clock.advance(3_000);
  }
  t.strictSame(warnings, []);
  for (const to of [undefined, stranger, undefined, stranger, undefined]) {
    route(main.address, to);
    await clock.advance(10_000);
  }
  matchExactly(t, warnings, [/ECONNRESET/, /is of cluster/]);
  t.equal(warnings.length, 2);
  await clock.advance(20_000);
  t.equal(warnings.length, 3);
});
