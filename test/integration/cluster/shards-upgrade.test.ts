/** A running cluster of an older version becomes three shards while its client holds a lease. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { isFull } from '../../cluster/acceptance/size.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Sharded, WHY } from '../../cluster/shards/sharded.js';
import {
  buildOldCommit,
  LEVEL_6_COMMIT,
  LEVEL_8_COMMIT,
  testWithOldBuild,
} from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';

t.setTimeout(0);

async function upgrade(t: Test, commit: string): Promise<void> {
  const build = buildOldCommit('whole', commit);
  const upgraded = new Set<number>();
  const main = await Cluster.start({
    test: t,
    nodes: 3,
    hasSteadyLeader: true,
    nodeArguments: () => ['--snapshot-entries', '16'],
    nodeProgram: (nodeId) =>
      upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : path.join(build, 'src/cli/main.js'),
  });
  const shards = new Sharded(main, { test: t, nodes: 1 });
  const older = await import(pathToFileURL(path.join(build, 'src/client/index.js')).href);
  await using old = await older.connect({ endpoints: main.endpoints });
  const session = await old.openSession({ ttlMs: LONG.ttlMs });
  const held = await old.acquire('eu/held', { ...LONG, session });
  const earlier = await old.acquire('eu/free', LONG);
  await earlier.release();
  const client = await shards.connect();

  const s1 = await shards.startAnother();
  const add = ['shard', 'add', 's1', '--at', s1.endpointList, '--timeout', '60s'];
  for (const nodeId of main.nodeIds) {
    matchExactly(t, await shards.run(...add), { status: 1, err: /UNSUPPORTED_VERSION.*level 9/ });
    await t.rejects(client.auth.grant('r', { verbs: ['shards'] }, WHY), { code: 'BAD_REQUEST' });
    await main.terminate(nodeId);
    upgraded.add(nodeId);
    await main.restart(nodeId);
    await main.leader();
  }
  await waitFor(
    'the new level',
    async () => (await main.settled())[0]!.featureLevel === FEATURE_LEVEL_MAX,
  );
  await shards.json(...add);
  await shards.add('s2');
  await held.renew();

  const move = ['shard', 'move', 'eu/', '--to', 's1,s2', '--timeout', '1ms'];
  matchExactly(t, await shards.run(...move), { status: 1, err: /--allow-old-clients/ });
  matchExactly(t, await shards.run(...move, '--allow-old-clients'), {
    out: /remaining: 1\n.*eu\/held/,
  });
  await using moved = await client.acquire('eu/free', LONG);
  t.ok(moved.token > earlier.token && moved.shard !== 'main');
  t.equal(await client.tryAcquire('eu/held'), null);

  const refusal = { code: 'CROSS_SHARD', outcome: 'none', message: /upgrade this client/ };
  await t.rejects(old.acquire('eu/free'), refusal);
  await t.rejects(old.acquire('eu/free', { session: null, requestId: 'r' }), refusal);
  await t.rejects(old.get('eu/free'), refusal);
  await t.rejects(old.check('eu/free', moved.token), refusal);
  await t.rejects(old.list('eu/')[Symbol.asyncIterator]().next(), refusal);
  await t.rejects(old.watch('eu/free')[Symbol.asyncIterator]().next(), refusal);
  await t.rejects(old.settings.set({ waitersPerLockMax: 5 }, WHY), refusal);
  await t.resolves(
    old.withLock('us/a', LONG, () => 0),
    'the names of main work as before',
  );
  await main.restart(await main.follower());
  await main.settled();
  await held.renew();
  t.notOk(held.signal.aborted);
}

testWithOldBuild(t, 'from feature level 8', (t) => upgrade(t, LEVEL_8_COMMIT));
if (isFull) testWithOldBuild(t, 'from feature level 6', (t) => upgrade(t, LEVEL_6_COMMIT));
