/** A cluster that is never open, and one whose members must encrypt. */
import { randomBytes } from 'node:crypto';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli, runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { buildNodeImage } from '../harness/node-image.js';
import { reservePorts } from '../harness/ports.js';
import { ask } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';
import { Operator } from './operator.js';

const why = { actor: 'test', reason: 'a test' };
const init = (data: string) => runInProcess(['init', '--auth', '--data', data, '--timeout=5m']);

/** Starts nodes of a cluster of two, which wait for `init`. */
async function waitingPair(t: Test, program?: string) {
  const directory = t.testdir();
  const at = (await reservePorts(6)).map((port) => `127.0.0.1:${port}`);
  const lists = [`--peers=1=${at[0]},2=${at[1]}`, `--clients=1=${at[2]},2=${at[3]}`];
  const start = (id: number, ...more: string[]): Cli => {
    const own = [`--node-id=${id}`, `--data=${directory}/${id}`, `--http=${at[3 + id]}`];
    return new Cli(
      t,
      ['serve', '--no-ballast', '--unsafe-storage', ...lists, ...own, ...more],
      {},
      undefined,
      program,
    );
  };
  return { start, data: `${directory}/1`, endpoints: at.slice(2, 4), url: `http://${at[5]}` };
}

t.test('init --auth leaves every node closed until its token is added', async (t) => {
  // The second node holds back a level that the token needs, so the first attempt fails halfway.
  const find = '    number: 80,';
  const patch = {
    file: 'schema/identity-commands.ts',
    find,
    replace: `${find} level: ${FEATURE_LEVEL_MAX},`,
  };
  const { start, data, endpoints, url } = await waitingPair(t, buildNodeImage(t, 'init', [patch]));
  const nodes = [start(1), start(2, `--feature-level-max=${FEATURE_LEVEL_FLOOR}`)];
  matchExactly(t, await init(data), { status: 1, out: '', err: /needs feature level/ });
  await waitFor('the refusal', async () =>
    /admits nobody/.test((await ask(`${url}/v1/locks`)).body),
  );
  nodes[1]?.signal('SIGKILL');
  await nodes[1]?.ended;
  nodes[1] = start(2);
  const { status, out: authToken } = await init(data);
  t.equal(status, 0);
  const root = await connect({ endpoints, authToken, deadlineMs: 60_000 });
  await root.acquire('a');
  t.equal((await root.auth.whoAmI()).principal, 'root');
  for await (const { login } of root.auth.principals()) t.equal(login, 'token');
  await root.auth.disable(why);
  await waitFor('the node to open', async () => (await ask(`${url}/v1/locks`)).status === 200);
  await root.close({ releaseAll: true });
  for (const node of nodes) node.signal('SIGKILL');
  await Promise.all(nodes.map((node) => node.ended));
});

t.test('--auth-required admits nobody before init --auth, and forbids auth disable', async (t) => {
  let flags: string[] = [];
  const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments: () => flags });
  const [{ endpoints }, data] = [cluster, cluster.dataDirectory(1)];
  const { token: early } = await Operator.of(t, cluster);
  matchExactly(t, await init(data), { status: 1, err: /run holdfast auth enable/ });
  await cluster.terminate(1);
  flags = ['--auth-required'];
  cluster.launchOnly(1);
  await waitFor('the warning', () => cluster.output(1).includes('admits nobody'));
  await t.rejects(connect({ endpoints, authToken: early }), /admits nobody/);
  await using root = await connect({ endpoints, authToken: (await init(data)).out });
  await t.rejects(connect({ endpoints, authToken: early }), { code: 'UNAUTHENTICATED' });
  await t.rejects(root.auth.disable(why), /--auth-required/);
  matchExactly(t, await init(data), { status: 1, out: '', err: /is on already/ });
});

t.test('--auth-required does not start with a peer port that trusts strangers', async (t) => {
  const words = ['serve', '--check', '--data', t.testdir(), '--bootstrap', '--peer=192.0.2.1:1'];
  words.push('--insecure');
  const err = /authentication is required, but/;
  matchExactly(t, await runCli(t, [...words, '--auth-required']), { status: 78, err });
});

t.test('once all members have a key, a member without one gets no data', async (t) => {
  const key = `${t.testdir({ key: randomBytes(32).toString('hex') })}/key`;
  const keyed = new Set([1]);
  const nodeArguments = (id: number) => (keyed.has(id) ? ['--encryption-key-file', key] : []);
  const cluster = await Cluster.start({ test: t, nodes: 2, nodeArguments });
  await Operator.of(t, cluster);
  const require = () =>
    runInProcess(['settings', 'set', 'encryption=required'], cluster.endpointList);
  t.match((await require()).err, 'node 2 is down or does not encrypt');
  keyed.add(2);
  await cluster.restart(2);
  await waitFor('the setting', async () => {
    const { out } = await runInProcess(['settings', 'get'], cluster.endpointList);
    return /encryption\W+required/.test(out);
  });
  const { disk, peer, client } = await cluster.join(3);
  const words = ['member', 'add', '3', '--disk', disk, '--peer', peer, '--client', client];
  const adding = new Cli(t, [...words, '--reason=test', '--endpoints', cluster.endpointList]);
  await waitFor('the cause', () => cluster.output(3).includes('this node has no master key'));
  await waitFor('the warning', () => cluster.output(1).includes('node 3 gets no data'));
  t.equal((await ask(`${cluster.httpUrl(3)}/readyz`)).status, 503);
  adding.signal('SIGKILL');
  keyed.add(3);
  await cluster.restart(3);
  t.equal((await cluster.settled()).length, 3);
});
