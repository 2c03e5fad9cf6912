/** The canary with a node that is cut off, with access rules, and with shards. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { recordsIn, scratch } from '../harness/drill-run.js';
import { Sharded, WHY } from '../shards/sharded.js';

t.setTimeout(0);
const ONCE = ['drill', '--canary', '--once', '--json'];
const reconciliation = { status: 'reconciled' };

t.test('a node that is cut off is not taken for a loss', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 3 });
  await cluster.cutOff(1);
  const words = [...ONCE, '--endpoints', cluster.endpointList, '--timeout', '60s'];
  const end = await runCli(t, words, scratch(t).environment);
  matchExactly(t, recordsIn(end.out)[0], { reconciliation }, end.err);
  t.ok((await cluster.status(1)).revision < (await cluster.status(2)).revision, 'it was behind');
});

t.test('a token without the verbs gets FORBIDDEN, not a timeout', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  await using admin = await connect({ endpoints: cluster.endpoints });
  await admin.auth.grant('jobs', { verbs: ['lock', 'read'], prefix: 'jobs/' }, WHY);
  await admin.auth.setPrincipal('root', { roles: ['admin'] }, WHY);
  await admin.auth.createToken('root', {}, WHY);
  await admin.auth.setPrincipal('worker', { roles: ['jobs'] }, WHY);
  const { token } = await admin.auth.createToken('worker', {}, WHY);
  await admin.auth.enable({}, WHY);
  const environment = { ...scratch(t).environment, HOLDFAST_AUTH_TOKEN: token };
  const end = await runCli(t, [...ONCE, '--endpoints', cluster.endpointList], environment);
  t.not(end.status, 0);
  t.match(end.err, /FORBIDDEN: the principal worker lacks the verb lock/);
});

t.test('with shards it runs in the one that --shard names', async (t) => {
  const shards = await Sharded.start({ test: t }, 2);
  await shards.json('shard', 'move', '', '--to', 'main,s1');
  const words = [...ONCE, '--endpoints', shards.main.endpointList, '--shard', 's1'];
  const end = await runCli(t, words, scratch(t).environment);
  const [record] = recordsIn(end.out);
  matchExactly(t, record, { reconciliation }, end.err);
  t.equal((await shards.json('shard', 'which', record?.lock ?? '')).shard, 's1');
});
