/** Real nodes on slow disks and behind long round trips, with the default timers. */
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { parseEndpoint } from '../../../src/wire/client/transport.js';
import { Cluster, type ClusterOptions } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Shim } from '../../shim/fsync-shim.js';

const NODES = [1, 2, 3, 4, 5];
const PATIENCE_MS = 60_000;

async function startWithDisks(t: Test, options: ClusterOptions) {
  const shims = new Map<number, Shim>();
  const cluster = await Cluster.start({
    test: t,
    ...options,
    prepareDirectory: (nodeId, directory) => shims.set(nodeId, new Shim(directory)),
    nodeEnvironment: (nodeId) => ({
      ...shims.get(nodeId)?.environment,
      ...options.nodeEnvironment?.(nodeId),
    }),
  });
  return { cluster, shims };
}

/** Forwards TCP to `target()`, with `delayMs` in each direction. Resolves with its address. */
async function slowLink(t: Test, target: () => string, delayMs: number): Promise<string> {
  const pass = (from: Socket, to: Socket): void => {
    from.on('data', (bytes) => setTimeout(() => to.write(bytes), delayMs));
    from.on('error', () => undefined).on('close', () => setTimeout(() => to.destroy(), delayMs));
  };
  const server = createServer({ noDelay: true }, (caller) => {
    const node = dial({ ...parseEndpoint(target())!, noDelay: true });
    pass(caller, node);
    pass(node, caller);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A lock that is held before the leader's death is still held after it, and others are granted. */
async function survivesLeader(t: Test, cluster: Cluster): Promise<void> {
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
  const options = { session: null, ttlMs: 600_000, waitMs: 0 };
  const before = await client.acquire('before', options);
  await cluster.kill(await cluster.leader(PATIENCE_MS));
  const killedAtMs = performance.now();
  const after = await client.acquire('after', options);
  t.comment(`granted ${Math.round(performance.now() - killedAtMs)} ms after the leader's death`);
  t.ok(after.token > before.token);
  const url = `${cluster.httpUrl(await cluster.follower())}/v1/locks/before`;
  const read = await waitFor('a linearizable read on a follower', async () => {
    const response = await fetch(url);
    const text = await response.text();
    return response.ok ? JSON.parse(text) : null;
  });
  t.equal(read.holder.fencing_token, before.token);
  await client.close();
}

t.test('five nodes with 150 ms flushes elect a leader, and serve after it is killed', async (t) => {
  const { cluster, shims } = await startWithDisks(t, { hasSteadyLeader: false });
  for (const shim of shims.values()) shim.delay(150);
  await cluster.kill(await cluster.leader(PATIENCE_MS));
  for (const nodeId of NODES)
    if (!cluster.runningIds.includes(nodeId)) await cluster.restart(nodeId);
  await survivesLeader(t, cluster);
});

t.test('five nodes 100 ms apart elect a leader, and serve after it is killed', async (t) => {
  const links: string[] = [];
  for (const nodeId of NODES) {
    links.push(`${nodeId}=${await slowLink(t, () => cluster.peerEndpoint(nodeId), 50)}`);
  }
  const cluster: Cluster = await Cluster.start({
    test: t,
    hasSteadyLeader: false,
    waitsForLeader: false,
    nodeArguments: () => ['--peers', links.join()],
  });
  await cluster.leader(2 * PATIENCE_MS);
  await survivesLeader(t, cluster);
});

t.test('a leader whose disk hangs hands over, and its waiters are served', async (t) => {
  const nodeEnvironment = () => ({ HOLDFAST_TEST_LEAVES_HELD_DISK: '1' });
  const { cluster, shims } = await startWithDisks(t, { nodes: 3, nodeEnvironment });
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
  const leader = await cluster.leader();
  const kept = await client.acquire('kept', { session: null, ttlMs: 600_000 });
  const waiting = client.acquire('kept', { waitMs: 600_000 });
  await waitFor('the waiter', async () => (await client.get('kept')).waiters === 1);
  shims.get(leader)?.hold();
  await client.withLock('meanwhile', () => undefined);
  await cluster.leaderOtherThan(leader);
  shims.get(leader)?.pass();
  t.match(cluster.output(leader), /the disk is slow: transferring leadership/);
  await kept.release();
  t.ok((await waiting).token > kept.token);
  await client.close();
});
