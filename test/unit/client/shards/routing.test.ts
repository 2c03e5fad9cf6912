/** The client finds the shard of a request, and reports honestly what became of it. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { outcomeOf, times } from '../../replica/access/lone-leader.js';
import { LoneShard, loneShards, sharded, WHO } from './lone-shards.js';

const MINE = { session: null, requestId: 'mine' };

t.test('a client that connected before sharding starts routing after one read', async (t) => {
  const { main, a, run, connect, join } = loneShards();
  const [client, reader] = [await connect(), await connect()];
  const held = await run(client.acquire('held'));
  join();
  main.move('a/', a);
  const leases = await run(Promise.all(times(100, (at) => client.acquire(`a/${at}`))));
  t.strictSame([...new Set(leases.map(({ shard }) => shard))], ['a']);
  t.equal(main.count(CommandKind.ShardMap), 1);
  t.strictSame([held.shard, held.state], ['main', 'held']);
  t.equal((await run(reader.get('a/0'))).holder?.token, leases[0]?.token);
});

t.test('endpoints may be mixed, and a silent shard does not delay the connect', async (t) => {
  const { all, main, a, b, clock, network, run, fails, connect } = await sharded();
  const other = new LoneShard(network, 'other', 0, 9);
  await fails(connect({ endpoints: [a.address, other.address] }), 'BAD_REQUEST');
  await fails(connect({ clusterId: other.clusterId }), 'BAD_REQUEST');
  t.equal((await connect({ clusterId: b.clusterId })).clusterId, main.clusterId);
  network.blackHole(main.address);
  const startMs = clock.nowMs();
  const client = await connect({ endpoints: all.map(({ address }) => address) });
  t.equal((await run(client.acquire('a/1'))).shard, 'a');
  t.ok(clock.nowMs() - startMs < 500);
  t.equal(await run(client.shardOf('x')), 'main');
  t.strictSame(
    (await run(client.shards())).map(({ name }) => name),
    ['main', 'a', 'b'],
  );
});

t.test('the time of one shard does not lengthen a lease of another', async (t) => {
  const { client, run } = await sharded();
  await run(client.acquire('x'));
  const first = await run(client.acquire('a/1'));
  const waiting = client.acquire('a/1', { ttlMs: 2_000 });
  await run(Promise.all([first.release(), client.acquire('y')]));
  t.ok((await run(waiting)).remainingMs() <= 2_000);
});

t.test('names that left a shard are served after it has stopped', async (t) => {
  const { main, b, client, clock, run, fails } = await sharded();
  await run(client.acquire('x', MINE));
  main.move('b/', b);
  main.stop();
  await clock.advance(10);
  const [one, two] = await run(
    Promise.all([
      client.acquire('b/1'),
      client.acquire('b/2', { session: null }),
      client.get('b/3'),
    ]),
  );
  t.strictSame([one.shard, two.shard], ['b', 'b']);
  const detoured = client.acquire('b/4', { ...MINE, deadlineMs: 500 });
  t.equal((await fails(detoured, 'NO_QUORUM')).outcome, 'none');
  t.not((await run(client.openSession())).parts[0]?.shard, 'main');
  const waiting = client.acquire('y');
  await run(client.close(100));
  await fails(waiting, 'SHUTTING_DOWN');
});

t.test('a read that was sent to a silent former owner is made again at the new one', async (t) => {
  const { main, b, client, network, run } = await sharded();
  main.move('b/', b);
  network.blackHole(main.address);
  t.equal((await run(client.get('b/1'))).holder, null);
});

t.test('a request id has one effect across a move', async (t) => {
  const { main, b, client, run, fails, connect } = await sharded();
  const { token } = await run(client.acquire('b/1', MINE));
  const once = { ...WHO, requestId: 'force' };
  const forced = await run(client.admin.forceRelease('b/1', { token }, once));
  main.move('b/', b);
  const other = await connect({ endpoints: b.address });
  await fails(other.acquire('b/1', MINE), 'STALE_LEASE');
  t.strictSame(await run(other.admin.forceRelease('b/1', { token }, once)), forced);
  for (const options of [{}, { name: 'b/1' }]) {
    t.equal((await run(other.lookup('mine', options))).state, 'done');
    t.equal((await run(other.lookup('new', options))).state, 'unknown');
  }
  t.equal((await run(other.explain({ name: 'b/1', request: 'mine' }))).name, null);
  t.ok((await run(other.acquire('b/1', { ...MINE, requestId: 'new' }))).token > token);
});

t.test('an acquire outlasts a pause within its wait', async (t) => {
  const { main, b, client, clock, run, fails } = await sharded();
  const held = await run(client.acquire('b/1'));
  main.give('b/', b, { atomic: true, pauseMs: 9_000 });
  main.loses = CommandKind.Acquire;
  const waiting = times(3, (at) => client.acquire(`b/${at}`, { deadlineMs: 500, waitMs: 9_000 }));
  await clock.advance(500);
  waiting.push(client.acquire('b/9', { ...MINE, deadlineMs: 500, waitMs: 9_000 }));
  const hasty = await fails(client.tryAcquire('b/1', { deadlineMs: 1_000 }), 'SHARD_MOVING');
  t.equal(hasty.outcome, 'none');
  await run(held.release());
  main.move('b/', b);
  for (const lease of await run(Promise.all(waiting))) t.equal(lease.shard, 'b');
  t.equal(client.counters.retriesRefused, 0);
});

t.test('a pause counts towards the wait', async (t) => {
  const { main, b, client, clock, run, fails } = await sharded();
  await run(client.acquire('b/1'));
  main.give('b/', b, { atomic: true, pauseMs: 1_000 });
  const startMs = clock.nowMs();
  await fails(client.acquire('b/1', { deadlineMs: 300, waitMs: 2_000 }), 'WAIT_TIMEOUT');
  t.ok(clock.nowMs() - startMs <= 2_300);
});

t.test('a name without an owner is retried with backoff until the deadline', async (t) => {
  const { main, b, client, clock, fails } = await sharded();
  main.give('b/', b);
  const error = await fails(client.tryAcquire('b/1', { deadlineMs: 1_000 }), 'SHARD_MOVING');
  t.equal(error.outcome, 'none');
  t.ok(b.count(CommandKind.Acquire) < 15);
  await fails(client.get('b/1', { deadlineMs: 300 }), 'SHARD_MOVING');
  const controller = new AbortController();
  const waiting = client.acquire('b/1', { signal: controller.signal });
  await clock.advance(200);
  controller.abort();
  t.equal((await fails(waiting, 'CANCELLED')).outcome, 'none');
});

t.test('a lost attempt stays unknown across hops, and its late grant is given back', async (t) => {
  const { main, b, client, clock, run, fails } = await sharded();
  main.give('b/', b);
  b.loses = CommandKind.Acquire;
  const trying = client.tryAcquire('b/1', { session: null, deadlineMs: 1_000 });
  t.equal((await fails(trying, 'SHARD_MOVING')).outcome, 'unknown');
  main.copy('b/', b);
  t.equal(outcomeOf(b.node.root.call(b.lost)), 'OK');
  await clock.advance(1_500);
  t.equal((await run(client.get('b/1'))).holder, null);
  t.equal(client.counters.grantsReturned, 1);
});

t.test('the client follows a restored shard to its new id and address', async (t) => {
  const { main, a, b, client, network, clock, run } = await sharded();
  const pinned = client.shard('a');
  await run(client.acquire('a/1'));
  a.stop();
  const restored = new LoneShard(network, 'a', 1, 7);
  for (const shard of [restored, main, b]) shard.learn(restored, 1_000);
  for (const shard of [main, b]) restored.learn(shard);
  main.copy('a/', restored);
  await clock.advance(10);
  t.equal((await run(client.acquire('a/2'))).shard, 'a');
  t.equal(pinned.clusterId, restored.clusterId);
  await run(client.close());
  t.equal(network.wires.size, 0);
});

t.test('a call that applies to one shard needs client.shard(name)', async (t) => {
  const { client, run, fails } = await sharded();
  const timed = { session: null, notAfterMs: 20_000 };
  await fails(client.acquire('a/1', timed), 'CROSS_SHARD');
  await fails(client.acquireAll(['a/1', 'x']), 'CROSS_SHARD');
  await fails(client.shard('b').acquire('a/1'), 'WRONG_SHARD');
  t.throws(() => client.audit(), { code: 'CROSS_SHARD' });
  t.throws(() => client.shard('c'), { code: 'BAD_REQUEST' });
  const { leaseId } = await run(client.shard('a').acquire('a/1', timed));
  t.match(leaseId, /^[0-9a-f]{32}01$/);
  t.equal((await run(client.explain({ lease: leaseId }))).name, 'a/1');
  await run(client.acquireInOrder(['a/2', 'x']));
});

t.test('a session is lost with any of its parts', async (t) => {
  const { client, clock, run } = await sharded();
  const session = await run(client.openSession({ ttlMs: 3_000 }));
  const leases = await run(
    Promise.all(['x', 'a/1', 'a/2'].map((name) => client.acquire(name, { session, ttlMs: 3_000 }))),
  );
  t.strictSame([session.parts.map(({ shard }) => shard), session.leaseCount], [['main', 'a'], 3]);
  await run(client.admin.expireSession(session.parts[1]!.id, WHO));
  await clock.advance(1_500);
  for (const each of [session, ...leases]) t.equal(each.state, 'lost');
  t.equal((await run(client.get('x'))).holder, null);
});

t.test('a change reaches every shard, and repeating it completes it', async (t) => {
  const { b, network, run, fails, connect, join } = loneShards();
  const client = await connect();
  const { auth } = client;
  const why = { ...WHO, deadlineMs: 300 };
  join();
  await run(auth.grant('r', { verbs: ['lock', 'watch'], wide: true }, WHO));
  await run(auth.setPrincipal('p', {}, WHO));
  const { id } = await run(auth.createToken('p', {}, WHO));
  const removals = [
    (options = WHO) => auth.revokeToken(id, options),
    (options = WHO) => auth.removePrincipal('p', options),
    (options = WHO) => auth.revoke('r', { verbs: ['watch'] }, options),
    (options = WHO) => auth.revoke('r', {}, options),
    (options = WHO) => auth.removeRole('r', options),
  ];
  for (const remove of removals) {
    b.stop();
    matchExactly(t, await fails(remove(why), 'NO_QUORUM'), {
      outcome: 'unknown',
      details: { shards: ['b'] },
    });
    network.down.clear();
    t.ok((await run(remove())).revision > 0);
    await fails(remove(), 'BAD_REQUEST');
  }
});

t.test('a change that cuts its caller off reaches every shard', async (t) => {
  const { all, client, run } = await sharded();
  await run(client.auth.setPrincipal('root', { roles: ['admin'] }, WHO));
  await run(client.auth.createToken('root', {}, WHO));
  await run(client.auth.enable({}, WHO));
  for (const { node } of all) t.equal(outcomeOf(node.connect().hello), 'UNAUTHENTICATED');
});
