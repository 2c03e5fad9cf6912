/** The command where nodes do not answer: who is asked, what is said, with which status. */

import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { isFull } from '../acceptance/size.js';
import { type CliEnd, runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';

const cluster = await Cluster.start({ test: t, nodes: 3 });
const NOBODY = '127.0.0.1:1';
/** Of commands that run until their time is up; they run side by side. */
const TIMEOUT = '5s';

function messageOf({ err }: CliEnd): string {
  const { error } = JSON.parse(err) as { error: { message: string } };
  return error.message;
}

t.test('nobody there: each address once, the reason, what to do, and no long wait', async (t) => {
  const commands = [
    ['get', 'a'],
    ['ls', '--stale'],
    ['lock', 'a', '--', 'true'],
    ['session', 'open'],
    ['transfer', '2'],
  ];
  const check = async (words: readonly string[]): Promise<void> => {
    const started = performance.now();
    const { status, err } = await runCli(t, words, { HOLDFAST_ENDPOINTS: NOBODY });
    t.equal(status, ExitCode.Unavailable, words.join(' '));
    t.match(err, /^holdfast: NO_QUORUM: no node answers at 127\.0\.0\.1:1 \(refused\)\. Is the/);
    t.match(err, /holdfast dev, or give --endpoints\. A node that waits for holdfast init/);
    if (isFull) t.ok(performance.now() - started < 8_000, 'sooner than the default timeout, 10 s');
  };
  await Promise.all(commands.map(check));
  const { out } = await runInProcess(['status'], NOBODY);
  t.match(out, /^- +127\.0\.0\.1:1 +unreachable \(refused\)$/m);
  t.match(out, /no node answers: is the cluster running\?/);
});

t.test('an address that is wrong is told as such', async (t) => {
  // The resolver refuses an empty label without asking a name server.
  const name = 'nosuch..example:1';
  const check = async (words: readonly string[]): Promise<void> => {
    const all = [...words, '--json', '--timeout', TIMEOUT];
    const ends = [runInProcess(all, name), runInProcess(all, cluster.peerEndpoint(1))] as const;
    const [unknown, wrong] = await Promise.all(ends);
    t.match(messageOf(unknown), /nosuch\.\.example:1 \(host name not found/);
    t.match(messageOf(wrong), /accepts connections but does not .*: an HTTP or peer port/);
  };
  await Promise.all([check(['get', 'a']), check(['session', 'open'])]);
});

t.test('status by one follower shows all nodes and the leader', async (t) => {
  await cluster.settled();
  const leader = await cluster.leader();
  const follower = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? 0;
  const words = ['status', '--json', '--endpoints', cluster.endpoint(follower)];
  const { status, out } = await runInProcess(words);
  t.equal(status, 0);
  const shown = JSON.parse(out) as { leader: number; nodes: { node_id: number }[] };
  t.equal(shown.leader, leader);
  t.same(shown.nodes.map((node) => node.node_id).sort(), cluster.nodeIds);
});

t.test(
  'transfer to a node that does not answer is said at once, and is no lack of quorum',
  async (t) => {
    const leader = await cluster.leader();
    const [victim = 0] = cluster.nodeIds.filter((nodeId) => nodeId !== leader);
    await cluster.kill(victim);
    const words = ['transfer', String(victim), '--json', '--endpoints', cluster.endpointList];
    const end = await runInProcess(words);
    t.equal(end.status, ExitCode.Refused);
    matchExactly(t, JSON.parse(end.err).error, { code: 'NODE_UNREACHABLE', leader });
    t.match(
      messageOf(end),
      new RegExp(`^node ${victim} does not answer; node ${leader} still leads`),
    );
    const unknown = await runInProcess(['transfer', '9', '--endpoints', cluster.endpointList]);
    t.match(unknown.err, /node 9 is not a voter; voters: 1, 2, 3/);
    const shown = await runInProcess(['status', '--endpoints', cluster.endpointList]);
    t.match(shown.out, /^2 of 3 up; serving; tolerates no further failure\n/);
    t.match(shown.out, new RegExp(`^${victim} .*unreachable \\(refused\\)$`, 'm'));
    t.match(shown.out, `node ${victim} at ${cluster.endpoint(victim)} is missing`);
  },
);

t.test('one node of a minority answers stale reads, and says that nobody leads', async (t) => {
  const leader = await cluster.leader();
  await cluster.kill(leader);
  const [left = 0] = cluster.runningIds;
  const endpoints = ['--endpoints', cluster.endpoint(left)];
  for (const words of [['get', 'a'], ['ls']]) {
    const stale = await runInProcess([...words, '--stale', '--json', ...endpoints]);
    t.equal(stale.status, 0, stale.err);
  }
  const client = await connect({ endpoints: [cluster.endpoint(left)], needs: 'node' });
  t.equal((await client.get('a', { stale: true })).holder, null);
  await client.close();
  const own = ['--timeout', TIMEOUT, ...endpoints];
  const [shown, ...refused] = await Promise.all([
    runInProcess(['status', ...own]),
    runInProcess(['get', 'a', ...own]),
    runInProcess(['session', 'open', ...own]),
    runCli(t, ['lock', 'a', ...own, '--', 'true']),
  ]);
  for (const { status, err } of refused) {
    t.equal(status, ExitCode.Unavailable, err);
    t.match(err, /NO_QUORUM: .*(does not lead and knows no leader that answers|majority)/);
  }
  t.equal(shown.status, ExitCode.Unavailable);
  t.match(shown.out, /no node serves: /);
});
