/** Members that start at other addresses than the membership records. */
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { formatEndpoint } from '../../src/wire/client/transport.js';
import { Cluster } from './harness/cluster.js';
import { compact, NO_LOG_TAIL } from './harness/compact.js';
import { joiningWords, runMember } from './harness/member-cli.js';
import { waitFor } from './harness/wait-for.js';

const TTL_MS = 600_000;
const flags = new Map<number, string[]>();
const nodeArguments = (nodeId: number) => [...NO_LOG_TAIL, ...(flags.get(nodeId) ?? [])];
const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments });
const member = (...words: string[]): Promise<string> => runMember(cluster, ...words);
let locks = 0;

async function restartAll(change: () => Promise<void> | void): Promise<void> {
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
  await change();
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.restart(nodeId)));
}

/** Every node advertises the current addresses, and a caller who knows one follower is served. */
async function isServedEverywhere(): Promise<void> {
  const wanted = cluster.nodeIds.map((nodeId) => cluster.endpoint(nodeId)).join();
  for (const nodeId of cluster.runningIds) {
    await waitFor(`node ${nodeId} to advertise ${wanted}`, async () => {
      const { members } = await cluster.status(nodeId);
      return members.map(({ endpoint }) => formatEndpoint(endpoint)).join() === wanted;
    });
  }
  const follower = await cluster.follower();
  const client = await connect({ endpoints: [cluster.endpoint(follower)], deadlineMs: 60_000 });
  locks += 1;
  await client.acquire(`moved/${locks}`, { session: null, ttlMs: TTL_MS });
  await client.close({ releaseAll: true });
  await waitFor('a grant over HTTP', async () => {
    locks += 1;
    const response = await fetch(`${cluster.httpUrl(follower)}/v1/locks/moved-${locks}/acquire`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': `moved-${locks}` },
      body: '{}',
    });
    await response.text();
    return response.status === 200;
  });
  await cluster.settled();
}

function logs(nodeId: number, text: string): Promise<unknown> {
  return waitFor(`node ${nodeId} to log: ${text}`, () => cluster.output(nodeId).includes(text));
}

async function changeMembers(): Promise<void> {
  const nowhere = ['--peer', '127.0.0.1:1', '--client', '127.0.0.1:1'];
  await member('add', '9', '--disk', '9'.repeat(32), ...nowhere);
  await member('remove', '9');
}

t.test('all members move at once after a membership change', async (t) => {
  await changeMembers();
  await restartAll(async () => {
    for (const nodeId of cluster.nodeIds) await cluster.move(nodeId);
  });
  await isServedEverywhere();
  t.match(cluster.output(1), /this node is recorded at .* and announces .* instead/);
  t.notMatch(cluster.output(1), /overrides it with/);
});

t.test('members take each other’s addresses', async (t) => {
  await changeMembers();
  await restartAll(() => {
    cluster.swapAddresses(1, 2);
    cluster.swapAddresses(2, 3);
  });
  await isServedEverywhere();
  t.equal(cluster.runningIds.length, 3);
});

t.test('one member moves, and the others follow it without new flags', async (t) => {
  const moving = await cluster.follower();
  const staying = await cluster.leader();
  const before = cluster.peerEndpoint(moving);
  await cluster.kill(moving);
  await cluster.move(moving);
  await compact(cluster);
  await cluster.restart(moving);
  await isServedEverywhere();
  const text = `--peers says ${before} for node ${moving}, but that node overrides it with`;
  await t.resolves(logs(staying, `${text} ${cluster.peerEndpoint(moving)}`));
});

t.test('stale flags are overridden by the stored membership, which the log says', async (t) => {
  await changeMembers();
  const stale = (of: (nodeId: number) => string, port: number) =>
    `1=${of(1)},2=127.0.0.1:${port},3=127.0.0.1:${port + 1},8=127.0.0.1:${port + 2}`;
  const peers = stale((nodeId) => cluster.peerEndpoint(nodeId), 1);
  flags.set(1, ['--peers', peers, '--clients', stale((nodeId) => cluster.endpoint(nodeId), 4)]);
  await cluster.restart(1);
  flags.clear();
  await isServedEverywhere();
  const lines = [
    '--peers says 127.0.0.1:1 for node 2, but the stored membership overrides it',
    '--clients says 127.0.0.1:5 for node 3, but the stored membership overrides it',
    '--peers names node 8, but the stored membership (1, 2, 3) overrides it',
  ];
  for (const line of lines) await t.resolves(logs(1, line), line);
});

t.test('a member that moved while all others were replaced rejoins by itself', async (t) => {
  await cluster.kill(3);
  for (const old of [1, 2]) {
    const joining = await cluster.join(old + 3);
    await member('replace', String(old), '--by', String(old + 3), ...joiningWords(joining));
    await cluster.forget(old);
  }
  await compact(cluster);
  await cluster.move(3);
  await cluster.restart(3);
  await isServedEverywhere();
  const leader = await cluster.leader();
  await cluster.kill(leader === 3 ? 4 : leader);
  t.ok(await cluster.leader(), 'it votes');
});
