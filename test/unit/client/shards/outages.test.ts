/** Streams and new clients while a shard is down, restored, or in the middle of a move. */
import t from 'tap';
import type { LeaderView } from '../../../../src/client/index.js';
import { WATCH_PROGRESS_MS } from '../../../../src/limits.js';
import { LoneShard, sharded } from './lone-shards.js';

t.test('a merged watch reports no progress while one of its shards is down', async (t) => {
  const { a, client, clock, network, run } = await sharded();
  const seen: string[] = [];
  const watching = (async () => {
    for await (const { type } of client.watchPrefix('', { snapshot: true })) seen.push(type);
  })().catch(({ code }) => code);
  await clock.advance(WATCH_PROGRESS_MS + 500);
  t.ok(seen.includes('progress'));
  a.stop();
  await clock.advance(WATCH_PROGRESS_MS);
  seen.length = 0;
  await run(client.acquire('x'));
  await clock.advance(3 * WATCH_PROGRESS_MS);
  t.strictSame(seen, ['granted'], 'the events of the other shards go on');
  network.down.clear();
  await clock.advance(3 * WATCH_PROGRESS_MS);
  t.equal(seen.at(-1), 'progress');
  await run(client.close());
  t.equal(await watching, 'SHUTTING_DOWN');
});

t.test('an observer outlasts a move that stays unfinished', async (t) => {
  const { main, b, client, clock, run } = await sharded();
  const alice = await run(client.elect('b/1', 'alice'));
  const views = client.observe('b/1')[Symbol.asyncIterator]();
  await run(views.next());
  await run(alice.resign());
  await clock.advance(200);
  main.give('b/', b);
  const leader = (async (): Promise<LeaderView> => {
    for (;;) {
      const view: LeaderView = (await views.next()).value;
      if (view.type === 'leader') return view;
    }
  })().catch(({ code }) => code);
  await clock.advance(25_000);
  main.copy('b/', b);
  const { token } = await run(client.elect('b/1', 'bob'));
  t.strictSame(await run(leader), { type: 'leader', token, value: 'bob' });
});

t.test('a restored shard among the endpoints stops no client of the others', async (t) => {
  const { main, a, b, network, run, connect } = await sharded();
  a.stop();
  const restored = new LoneShard(network, 'a', 1, 7);
  for (const shard of [restored, main, b]) restored.learn(shard);
  restored.node.replica.shards.isAttached = false;
  network.servers.set('alias:1', main);
  for (const known of [main.address, 'alias:1']) {
    const both = [known, restored.address];
    for (const endpoints of [both, both.toReversed()]) {
      const client = await connect({ endpoints });
      t.equal((await run(client.acquire('x'))).shard, 'main', endpoints.join());
      t.equal(client.clusterId, main.clusterId);
      await run(client.close({ releaseAll: true }));
    }
  }
  const client = await connect({ endpoints: restored.address });
  t.strictSame((await run(client.list('b/')[Symbol.asyncIterator]().next())).done, true);
  t.equal((await run(client.acquire('x'))).shard, 'main', 'its layout leads to the others');
});

t.test('nor does a shard that was replaced, and still runs', async (t) => {
  const { main, a, b, network, run, connect } = await sharded();
  const restored = new LoneShard(network, 'a', 1, 7);
  for (const shard of [restored, main, b]) shard.learn(restored, 1_000);
  for (const shard of [main, b]) restored.learn(shard);
  main.copy('a/', restored);
  network.servers.set('alias:1', main);
  for (const endpoints of [`alias:1,${a.address}`, `${a.address},alias:1`]) {
    const client = await connect({ endpoints });
    await run(client.withLock('a/1', () => undefined));
    t.equal(client.shard('a').clusterId, restored.clusterId);
    await run(client.close());
  }
});

/** The client can reach only the tunnels. */
async function behindTunnels() {
  const shards = await sharded();
  const { all, main, a, network } = shards;
  await shards.run(shards.client.close());
  network.servers.set('to-main:1', main).set('to-a:1', a);
  for (const { address } of all) network.down.add(address);
  return { ...shards, endpoints: ['to-main:1', 'to-a:1'] };
}

t.test('a tunnel to a shard is used although it was down at the start', async (t) => {
  const { network, run, connect, endpoints } = await behindTunnels();
  network.down.add('to-a:1');
  const client = await connect({ endpoints });
  network.down.delete('to-a:1');
  t.equal((await run(client.acquire('a/1'))).shard, 'a');
  await run(client.close());
});

t.test('a restored shard is found behind the tunnel of the old one', async (t) => {
  const { main, a, b, network, run, connect, endpoints } = await behindTunnels();
  const client = await connect({ endpoints });
  await run(client.withLock('a/1', () => undefined));
  a.stop();
  const restored = new LoneShard(network, 'a', 1, 7);
  network.down.add(restored.address);
  network.reset('to-a:1');
  network.servers.set('to-a:1', restored);
  for (const shard of [restored, main, b]) shard.learn(restored, 1_000);
  for (const shard of [main, b]) restored.learn(shard);
  main.copy('a/', restored);
  await run(client.get('a/1'));
  t.equal(client.shard('a').clusterId, restored.clusterId);
  await run(client.close());
});

t.test('an endpoint that turns out to be of another shard is not dialled again', async (t) => {
  const { a, clock, network, run, connect, endpoints } = await behindTunnels();
  network.down.add('to-main:1');
  const client = await connect({ endpoints });
  await run(client.get('a/1'));
  network.down.delete('to-main:1');
  a.stop();
  network.down.add('to-a:1');
  network.reset('to-a:1');
  await run(client.get('x'));
  const failing = client.get('a/1', { deadlineMs: 20_000 }).catch(({ code }) => code);
  await clock.advance(5_000);
  network.dials = [];
  t.equal(await run(failing), 'NO_QUORUM');
  t.notOk(network.dials.includes('to-main:1'));
  await run(client.close());
});
