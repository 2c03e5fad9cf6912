/** Copies of a cluster's data directories: clones beside their originals, and a reverted disk. */
import { cpSync, rmSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../src/client/index.js';
import { formatEndpoint } from '../../src/wire/client/transport.js';
import { runInProcess } from './harness/cli-in-process.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';
import { Sharded } from './shards/sharded.js';

t.setTimeout(0);

function logs(cluster: Cluster, nodeId: number, text: RegExp): Promise<unknown> {
  return waitFor(`node ${nodeId} to log ${text}`, () => text.test(cluster.output(nodeId)));
}

async function copyData(cluster: Cluster, nodeId: number, to: string): Promise<void> {
  await cluster.stop(nodeId);
  rmSync(to, { recursive: true, force: true });
  const filter = (file: string) => path.basename(file) !== 'LOCK';
  cpSync(cluster.dataDirectory(nodeId), to, { recursive: true, filter });
  await cluster.cont(nodeId);
}

/** Every original is linked with the others, and sends clients only to them. */
async function isUndisturbed(t: Test, originals: Cluster): Promise<void> {
  for (const nodeId of originals.nodeIds) {
    const { members } = await waitFor(`the links of node ${nodeId}`, async () => {
      const status = await originals.status(nodeId);
      const isLinked = originals.nodeIds.every((id) => status.counters[`link_${id}`] !== 0);
      return isLinked && status.leaderId !== 0 ? status : null;
    });
    t.strictSame(
      members.map(({ endpoint }) => formatEndpoint(endpoint)),
      originals.endpoints,
    );
    t.notMatch(originals.output(nodeId), /overrides it with/);
  }
}

for (const tls of [undefined, 'required'] as const) {
  t.test(`clones leave their originals alone, ${tls ? 'with' : 'without'} TLS`, async (t) => {
    const options = { test: t, nodes: 3, ...(tls && { tls }) };
    const originals = await Cluster.start(options);
    let flags: string[] = [];
    const clones = await Cluster.start({
      ...options,
      waitsForLeader: false,
      nodeArguments: () => flags,
    });
    await Promise.all(clones.nodeIds.map((nodeId) => clones.kill(nodeId)));
    if (tls) cpSync(originals.certsDirectory, clones.certsDirectory, { recursive: true });
    clones.credentials = originals.credentials;
    const nodeId = await originals.follower();
    const others = originals.nodeIds.filter((each) => each !== nodeId);
    await copyData(originals, nodeId, clones.dataDirectory(nodeId));

    // This clone lists the other clones, which are down. So is its original.
    await originals.kill(nodeId);
    await clones.restart(nodeId);
    await logs(clones, nodeId, /may be a copy/);
    await originals.restart(nodeId);
    await isUndisturbed(t, originals);

    // With only its own address, it dials the recorded ones, as a moved node would.
    flags = ['--peers', `${nodeId}=${clones.peerEndpoint(nodeId)}`];
    flags.push('--clients', `${nodeId}=${clones.endpoint(nodeId)}`);
    await clones.restart(nodeId);
    for (const other of others) await logs(originals, other, /refused a peer.*another process/);
    await logs(clones, nodeId, /"warn".*it refuses this node.*another process/);
    await originals.restart(nodeId);
    await isUndisturbed(t, originals);
    t.equal((await clones.status(nodeId)).leaderId, 0, 'the clone has heard no leader');
  });
}

t.test('a cloned shard stays out of the layout, until the operator puts it there', async (t) => {
  const shards = await Sharded.start({ test: t }, 2);
  const [main, s1] = [shards.main, shards.at('s1')];
  const read = async (cluster: Cluster, route: string) =>
    (await fetch(`${cluster.httpUrl(1)}${route}`)).text();
  const listed = async () => JSON.parse(await read(main, '/v1/shards')).shards[1].addresses.join();
  const linkIs = (cluster: Cluster, up: number) => {
    const line = new RegExp(`^holdfast_shard_link_up\\S* ${up}$`, 'm');
    return waitFor(`${line}`, async () => line.test(await read(cluster, '/metrics')));
  };
  await linkIs(s1, 1);
  const clone = await shards.startAnother({ waitsForLeader: false });
  await clone.kill(1);
  await copyData(s1, 1, clone.dataDirectory(1));
  await clone.restart(1);
  await logs(clone, 1, /"warn".*this node is a copy/);
  await logs(s1, 1, /"warn".*a copy of this shard runs/);
  await linkIs(clone, 0);
  t.equal(await listed(), s1.endpointList);

  await s1.kill(1);
  await shards.json('shard', 'set', 's1', '--at', clone.endpointList);
  await t.resolves(linkIs(clone, 1));
  t.equal(await listed(), clone.endpointList);
});

t.test('a follower whose disk was reverted is named, and adds no tolerance', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 3 });
  const [leader, nodeId] = [await cluster.leader(), await cluster.follower()];
  const old = path.join(cluster.directory, 'old');
  await copyData(cluster, nodeId, old);
  await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  await client.withLock('a', async () => undefined);
  const { commitIndex } = await cluster.status(leader);
  await waitFor(
    'its acknowledgement',
    async () => (await cluster.status(leader)).counters[`match_index_${nodeId}`]! >= commitIndex,
  );
  await cluster.kill(nodeId);
  rmSync(cluster.dataDirectory(nodeId), { recursive: true });
  cpSync(old, cluster.dataDirectory(nodeId), { recursive: true });
  await cluster.restart(nodeId);
  await logs(cluster, nodeId, /"error".*has lost entries/);
  const words = ['status', '--require-healthy', '--timeout', '60s'];
  const { status, out } = await runInProcess(words, cluster.endpointList);
  t.equal(status, 1);
  t.match(out, new RegExp(`no further failure.*node ${nodeId} at \\S+ has lost entries`, 's'));
  await cluster.kill(6 - leader - nodeId);
  const stuck = await waitFor('the leader to miss the other follower', async () => {
    const end = await runInProcess(['status', '--timeout', '60s'], cluster.endpointList);
    return end.status === 0 ? null : end;
  });
  t.equal(stuck.status, 69);
  t.match(stuck.out, /^2 of 3 up; not serving: too few voters can store entries/);
});
