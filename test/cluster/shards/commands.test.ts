/** The `holdfast shard` commands, and the commands that cover shards, on three one-node shards. */
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Commands } from '../../../src/schema/commands.js';
import { addHashSlots, HASH_SLOTS, noHashSlots } from '../../../src/schema/shards/hash-slot.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { splitAddress } from '../../../src/wire/client/transport.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Relay } from '../acceptance/relay.js';
import { reservePorts } from '../harness/ports.js';
import { Wire } from '../security/wire.js';
import { LONG, Sharded, WHY } from './sharded.js';

t.setTimeout(0);
const shards = await Sharded.start({ test: t }, 3);
const client = await shards.connect();
const which = async (name: string) => (await shards.json('shard', 'which', name)).shard;
const move = (...words: string[]) => shards.json('shard', 'move', ...words);

function revisions() {
  const all = [...shards.clusters.values()];
  return Promise.all(all.map(async (each) => (await each.status(1)).revision));
}

t.test('a prefix moves, and the empty one is spread evenly', async (t) => {
  matchExactly(t, await move('eu/', '--to', 's1'), {
    moved: HASH_SLOTS,
    remaining: 0,
    new_prefix: true,
  });
  matchExactly(t, await move('', '--to', 's2', '--slots', '10'), { moved: 10, remaining: 0 });
  t.same((await move('', '--to', 'main,s1,s2')).exceptions, ['eu/']);
  t.equal((await move('', '--to', 's2,s1,main')).moved, 0);
  const { prefixes, stale, shards: listed } = await shards.json('shard', 'list');
  t.same(prefixes, [
    { prefix: '', slots: { main: 21_846, s1: 21_845, s2: 21_845 } },
    { prefix: 'eu/', slots: { s1: HASH_SLOTS } },
  ]);
  t.same(stale, []);
  t.equal(`http://${listed[0].http}`, shards.main.httpUrl(1), 'the HTTP addresses were found');
  matchExactly(t, await shards.json('shard', 'which', 'jobs/7'), { slot: 49_329, prefix: '' });
  for (const name of ['eu/a', 'jobs/7', 'jobs/8', 'größe', 'a{7}']) {
    await using lease = await client.acquire(name, LONG);
    t.same([lease.shard, await client.shardOf(name)], Array(2).fill(await which(name)));
  }
});

t.test('a mistake or a dry run changes nothing', async (t) => {
  const other = await shards.startAnother();
  const nowhere = `127.0.0.1:${await reservePorts(1)}`;
  const before = await revisions();
  await shards.json('shard', 'add', 'x', '--at', other.endpointList, '--dry-run');
  t.equal((await move('us/', '--to', 's2', '--dry-run')).remaining, HASH_SLOTS - 21_845);
  await using user = await connect({ endpoints: other.endpoints });
  await user.withLock('a', LONG, () => undefined);
  for (const [words, status, message] of [
    ['move eu --to main', 64, /'eu' is not in the layout, but 'eu\/' is/],
    ['move UE/ --to main', 64, /but 'eu\/' is/],
    ['move us/* --to main', 64, /wildcard/],
    ['move eu/x --to s1', 64, /are there already/],
    ['move a\tb --to s1 --new-prefix', 64, /control characters/],
    ['move eu/ --to s9', 64, /no shard 's9': the shards are main, s1, s2/],
    ['move eu/ --to s1,s2 --atomic', 64, /one shard/],
    ['move eu/ --to s2 --pause 2m', 64, /at most 60s/],
    [`add x --at ${other.endpointList}`, 1, /has granted locks/],
    [`add s1 --at ${other.endpointList}`, 1, /a shard s1 already/],
    [`add X --at ${other.endpointList}`, 64, /lower-case/],
    [`add x --at ${shards.main.endpointList}`, 1, /is the shard main/],
    [`add x --at ${shards.at('s2').endpointList}`, 1, /is or was the shard s2/],
    [`add x --at ${nowhere}`, 69, /the new shard/],
    [`set s1 --at ${other.endpointList}`, 1, /is not the shard s1/],
    [`set s1 --http ${new URL(other.httpUrl(1)).host}`, 1, /is not the shard s1/],
    [`set s1 --at ${shards.at('s1').endpointList},${other.endpointList}`, 1, /is not the shard/],
    [`add x --at ${other.endpointList},${shards.main.endpointList}`, 1, /is not the one at/],
    ['remove s1', 1, /still owns slots of '', 'eu\/'/],
    ['remove main', 64, /cannot be removed/],
  ] as const) {
    matchExactly(
      t,
      await shards.run('shard', ...words.split(' ')),
      { status, err: message },
      words,
    );
  }
  t.same(await revisions(), before);
  await other.close();
});

t.test('a held lock keeps its slot, and is named', async (t) => {
  const lease = await client.acquire('eu/held', LONG);
  const attempt = async (...more: string[]) => {
    const words = ['shard', 'move', 'eu/', '--to', 's2', '--timeout', '1ms', '--json', ...more];
    const { status, out } = await shards.run(...words);
    return { status, ...JSON.parse(out) };
  };
  matchExactly(t, await attempt('--atomic', '--pause', '60s'), { status: 1, moved: 0 });
  await t.resolves(
    client.withLock('eu/b', { ...LONG, waitMs: 0 }, () => 0),
    'the pause has ended',
  );
  matchExactly(t, await attempt(), { status: 1, remaining: 1, locks: ['eu/held'] });
  await lease.renew();
  await lease.release();
  matchExactly(t, await attempt(), { status: 0, moved: 1 });
  t.ok((await client.withLock('eu/held', LONG, ({ token }) => token)) > lease.token);
});

t.test('sync completes a move that ended between give and copy', async (t) => {
  const wire = Wire.tcp(shards.at('s2').endpoint(1));
  await wire.hello(null, { versionMax: 2 });
  const give = {
    tablePrefix: 'eu/',
    slotSet: addHashSlots(noHashSlots(), 0, HASH_SLOTS),
    toShard: 1,
    ...WHY,
  };
  await wire.call(operationOf(Commands.ShardGive, give, { request: 'give' }));
  wire.close();
  t.same((await shards.json('shard', 'list')).stale, ['main', 's1']);
  t.equal((await shards.json('shard', 'which', 'eu/a')).confirmed, false);
  const waiting = client.withLock('eu/a', LONG, ({ shard }) => shard);
  t.same((await shards.json('shard', 'sync')).updated, ['main', 's1']);
  t.equal(await waiting, 's1');
});

t.test('top names the busiest lock, prefix and principal', async (t) => {
  for (let round = 0; round < 20; round += 1) await client.withLock('eu/hot/x', LONG, () => 0);
  const top = await shards.json('top', '--window', '1h', '--depth', '2', '--limit', '1');
  matchExactly(t, top, {
    locks: [{ name: 'eu/hot/x', shards: ['s1'] }],
    prefixes: [{ name: 'eu/hot/' }],
    principals: [{ name: 'anonymous' }],
  });
});

t.test('status and verify cover all shards, and the others take --shard', async (t) => {
  await using _held = await client.acquire('eu/a', LONG);
  const each = (fields: object) => ['main', 's1', 's2'].map((shard) => ({ shard, ...fields }));
  matchExactly(t, await shards.json('status'), { healthy: true, shards: each({ leader: 1 }) });
  const verified = JSON.parse((await shards.run('verify', '--json')).out);
  matchExactly(t, verified, { shards: each({ findings: [], streams: [{ from: 1, reason: '' }] }) });
  const to = path.join(shards.main.directory, 'backup');
  const { cluster_id } = await shards.json('status', '--shard', 's2');
  t.equal((await shards.json('backup', '--to', to, '--shard', 's2')).cluster_id, cluster_id);
  t.not(cluster_id, client.clusterId);
  matchExactly(t, await shards.run('status', '--shard', 'x'), { status: 64, err: /no shard 'x'/ });
});

t.test('commands about locks, leases and sessions find their shard', async (t) => {
  const [lease, other] = [await client.acquire('eu/l', LONG), await client.acquire('eu/m', LONG)];
  t.equal((await shards.json('get', 'eu/l')).holder.fencing_token, lease.token);
  t.match((await shards.run('ls')).out, /eu\/l.*\n.*eu\/m/);
  t.match((await shards.run('get', 'eu/l', '--shard', 's2')).err, /belongs to the shard s1/);
  await shards.json('lease', 'downgrade', lease.leaseId);
  await lease.release();
  await shards.json('admin', 'force-release', 'eu/m', '--token', `${other.token}`, '--reason', 'r');
  t.notMatch((await shards.run('ls')).out, /eu\//);
  const { session: id } = await shards.json('session', 'open', '--shard', 's2', '--ttl', '10m');
  t.match(id, /^\w{32}02$/);
  t.match((await shards.run('admin', 'ls', 'sessions')).out, id);
  matchExactly(t, await shards.run('audit'), { status: 64, err: /--shard/ });
});

t.test('a stopped shard fails nothing for the others, and catches up', async (t) => {
  await shards.main.stop(1);
  t.equal(await client.withLock('eu/a', LONG, ({ shard }) => shard), 's1');
  await shards.main.kill(1);
  const at = ['--endpoints', shards.at('s1').endpointList];
  const [refused, listed] = await Promise.all([
    shards.run('shard', 'move', 'eu/', '--to', 'main', ...at),
    shards.run('shard', 'list', ...at),
    move('eu/', '--to', 's2', ...at),
  ]);
  matchExactly(t, refused, { status: 69, err: /the shard main: / });
  matchExactly(t, listed, { status: 69, out: /main +unavailable/ });
  t.equal(
    await client.withLock('eu/a', { ...LONG, session: null, requestId: 'r' }, ({ shard }) => shard),
    's2',
  );
  await shards.main.restart(1);
  t.equal(await which('eu/a'), 's2', 'a stale map does not mislead');
  t.same((await shards.json('shard', 'sync')).updated, ['main']);
});

t.test('a shard gets new addresses, and is removed when it is empty', async (t) => {
  t.same((await shards.json('shard', 'set', 's2', '--http', 'localhost:1')).http, ['localhost:1']);
  await move('', '--to', 'main,s2');
  await shards.json('shard', 'remove', 's1');
  await shards.at('s1').close();
  for (let at = 0; at < 12; at += 1) await client.withLock(`jobs/${at}`, LONG, () => 0);
  await shards.add('s1');
  const listed = (await shards.json('shard', 'list')).shards;
  matchExactly(t, listed, [{ number: 0 }, { number: 2 }, { number: 3, name: 's1' }]);
});

t.test('a removal that a detour outlasts does not close the shard', async (t) => {
  await move('tmp/', '--to', 's1');
  await shards.json('settings', 'set', 'resultRetentionMs=1h', '--reason', 'r');
  await client.withLock('tmp/a', { ...LONG, session: null, requestId: 'kept' }, () => 0);
  await move('tmp/', '--to', 'main');
  const refused = await shards.run('shard', 'remove', 's1', '--timeout', '1s');
  matchExactly(t, refused, { status: 1, err: /detour .* nothing was changed/ });
  t.equal((await shards.json('shard', 'list')).shards.at(-1).state, 'active');
});

t.test('a shard is reached at a given tunnel if its own address is out of reach', async (t) => {
  const node = splitAddress(shards.at('s2').endpoint(1));
  const [inside, tunnel] = [await Relay.start(node), await Relay.start(node)];
  t.teardown(() => tunnel.close());
  await shards.json('shard', 'set', 's2', '--at', inside.endpoint);
  inside.close();
  const endpoints = ['--endpoints', `${shards.main.endpointList},${tunnel.endpoint}`];
  t.equal((await shards.run('member', 'list', '--shard', 's2', ...endpoints)).status, 0);
  const { out } = await shards.run('status', '--json', ...endpoints);
  matchExactly(t, JSON.parse(out).shards[1], { shard: 's2', healthy: true });
});
