/**
 * Members that are not there while others come and go: one that was away until nobody it knew was
 * left, a leader that is killed in the middle of a replacement, one that was removed and starts
 * again, one that joins and is killed while it catches up.
 */
import { readdirSync, truncateSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { acquireOperation, grantIn } from './acceptance/operations.js';
import { Cli } from './harness/cli.js';
import { Cluster } from './harness/cluster.js';
import { compact, NO_LOG_TAIL, takeSnapshots } from './harness/compact.js';
import { LeaderCaller } from './harness/leader-caller.js';
import { joiningWords, runMember } from './harness/member-cli.js';
import { waitFor } from './harness/wait-for.js';

const TTL_MS = 600_000;
const ENTRIES = 5;

const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments: () => NO_LOG_TAIL });
const member = (...words: string[]): Promise<string> => runMember(cluster, ...words);

async function replace(old: number, by: number): Promise<void> {
  const joining = await cluster.join(by);
  await member('replace', String(old), '--by', String(by), ...joiningWords(joining));
}

async function acquire(from: number, count: number): Promise<void> {
  const caller = new LeaderCaller(cluster);
  for (let at = from; at < from + count; at += 1) {
    grantIn(await caller.call(acquireOperation(`away/${at}`, `away/${at}`, TTL_MS)));
  }
  caller.close();
}

t.test('one that was away learns who the members are from whoever reaches it', async (t) => {
  await cluster.kill(3);
  for (const old of [1, 2]) {
    await replace(old, old + 3);
    t.equal(await cluster.ended(old), 'status 78');
    await cluster.forget(old);
    await acquire(old * ENTRIES, ENTRIES);
  }
  // Whoever was away, or joins later, needs a snapshot and learns the members from it.
  await compact(cluster);
  await cluster.restart(3);
  const statuses = await cluster.settled();
  t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'one digest');
  t.match(cluster.output(3), /reports a newer membership at index/);
  // Two of three are a majority only if it votes.
  const leader = await cluster.leader();
  await cluster.kill(leader === 3 ? 4 : leader);
  await acquire(5 * ENTRIES, 1);
  await cluster.restart(leader === 3 ? 4 : leader);
});

t.test('a leader is killed in the middle of a replacement', async (t) => {
  const leader = await cluster.leader();
  const replacing = replace(3, 6);
  await cluster.kill(leader);
  await cluster.restart(leader);
  await replacing;
  t.same(await listed(), [4, 5, 6]);
  t.equal(await cluster.ended(3), 'status 78', 'who was removed ends');
  cluster.launchOnly(3);
  t.equal(await cluster.ended(3), 'status 78', 'and ends again when it is started again');
  const { status, text } = await repair(3, 5);
  t.equal(status, 74, text);
  t.match(text, /BEYOND_REPAIR: .*: the cluster has removed this node/);
  await cluster.forget(3);
});

t.test('one that joins is killed while it catches up, and once more', async (t) => {
  const joining = await cluster.join(7);
  const added = member('add', '7', ...joiningWords(joining));
  await cluster.kill(7);
  await added;
  await acquire(6 * ENTRIES, ENTRIES);
  await compact(cluster, [await cluster.leader()]);
  cluster.launchOnly(7);
  await cluster.kill(7);
  await cluster.restart(7);
  await member('promote', '7');
  t.same(await listed(), [4, 5, 6, 7]);
  const statuses = await cluster.settled();
  t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'one digest');
});

t.test('a damaged directory that knows nobody who is left is repaired by way of one', async (t) => {
  await cluster.kill(4);
  const { status, text } = await repair(4, 7);
  t.equal(status, 0, text);
  t.match(text, /the folder has the snapshot of index \d+, from node/);
  await cluster.restart(4);
  const statuses = await cluster.settled();
  t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'one digest');
});

/** Damages the log of a node that is down, and repairs it; told of one member, `known`. */
async function repair(
  nodeId: number,
  known: number,
): Promise<{ status: number | string; text: string }> {
  const directory = cluster.dataDirectory(nodeId);
  const [segment = ''] = readdirSync(path.join(directory, 'log')).sort();
  truncateSync(path.join(directory, 'log', segment, 'data.mdb'), 4_096);
  const peers = ['--peers', `${known}=${cluster.peerEndpoint(known)}`];
  const words = ['repair', '--folder', directory, '--endpoints', cluster.endpointList, ...peers];
  const cli = new Cli(t, words);
  const isWaiting = (): boolean => (cli.out + cli.err).includes('waiting for a snapshot');
  await waitFor('the repair to wait or end', () => isWaiting() || cli.child.exitCode !== null);
  if (isWaiting()) await takeSnapshots(cluster, cluster.runningIds);
  const { status, out, err } = await cli.ended;
  return { status, text: out + err };
}

async function listed(): Promise<number[]> {
  const client = await connect({ endpoints: cluster.endpoints });
  const members = await client.members();
  client.close();
  return members.map(({ nodeId }) => nodeId).sort();
}
