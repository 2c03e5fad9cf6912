/**
 * Members come and go under load: all nodes are replaced one after the other, then one whose
 * disk is lost. Nothing that is held is lost, tokens go on rising, who went ends by itself.
 */
import { rmSync } from 'node:fs';
import t from 'tap';
import { connect, type Lease } from '../../src/client/index.js';
import { sized } from './acceptance/size.js';
import { Cluster } from './harness/cluster.js';
import { Load } from './harness/load.js';
import { joiningWords, runMember } from './harness/member-cli.js';
import { waitFor } from './harness/wait-for.js';

const HELD = 20;
const PATIENCE_MS = 60_000;
const NODES = sized(3, 5);
const OLD_IDS = Array.from({ length: NODES }, (_, at) => at + 1);
const NEW_IDS = OLD_IDS.map((nodeId) => nodeId + 5);

const cluster = await Cluster.start({ test: t, nodes: NODES });

const member = (...words: string[]): Promise<string> => runMember(cluster, ...words);

const client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
t.teardown(() => client.close());

t.test('all are replaced under load: every hold stays, who went ends by itself', async (t) => {
  const held: Lease[] = [];
  for (let at = 0; at < HELD; at += 1) {
    held.push(await client.acquire(`held/${at}`, { ttlMs: 30_000 }));
  }
  const load = new Load(client, PATIENCE_MS);
  for (const old of OLD_IDS) {
    const joining = await cluster.join(old + 5);
    const before = load.grants;
    await member('replace', String(old), '--by', String(old + 5), ...joiningWords(joining));
    t.match(await cluster.ended(old), 'status 78', `node ${old} has ended by itself`);
    t.match(cluster.output(old), /the other members have removed this node/);
    await cluster.forget(old);
    await waitFor('the load to go on', () => load.grants > before);
  }
  await load.end();
  const statuses = await cluster.settled();
  t.same(cluster.nodeIds, NEW_IDS);
  t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'one digest');
  t.same(
    (await client.members()).map(({ nodeId, role }) => [nodeId, role]),
    NEW_IDS.map((nodeId) => [nodeId, 'voter']),
  );
  for (const lease of held)
    t.equal(lease.state, 'held', `${lease.name} is held with token ${lease.token}`);
  const answers = await Promise.all(held.map((lease) => client.get(lease.name)));
  t.same(
    answers.map((lock) => lock?.holder?.token),
    held.map(({ token }) => token),
  );
  await Promise.all(held.map((lease) => lease.release()));
});

t.test('a node whose disk is lost comes back by replacement only', async (t) => {
  const victim = 7;
  await cluster.kill(victim);
  rmSync(cluster.dataDirectory(victim), { recursive: true });
  cluster.launchOnly(victim);
  t.equal(await cluster.ended(victim), 'status 78');
  t.match(cluster.output(victim), /start the node with --join .* holdfast member replace/);
  rmSync(cluster.dataDirectory(victim), { recursive: true });
  const joining = await cluster.join(victim);
  await member('replace', String(victim), ...joiningWords(joining));
  const statuses = await cluster.settled();
  t.equal(statuses.length, NODES);
  t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'one digest');
});

t.test('a member that runs is not removed for a mistyped node id or disk id', async (t) => {
  const place = ['--peer', '127.0.0.1:1', '--client', '127.0.0.1:2', '--catch-up', '0'];
  const replaced = member('replace', '8', '--disk', 'ab'.repeat(16), ...place);
  await t.rejects(replaced, /node 8 is running with another disk/);
  t.match(await member('list'), /node 8 {2}voter/);
});

t.test('what the cluster would not stand on is refused, what is so is answered', async (t) => {
  const list = await member('list');
  t.match(list, /node 6 {2}voter/);
  await t.rejects(member('promote', '77'), /node 77 is no member/);
  t.match(await member('remove', '77'), /node 77 is no member/);
  t.match(await member('promote', '8'), /node 8 votes/);
  // The leader is among those that go down, so that the next one has never heard from them.
  const leader = await cluster.leader();
  const [removed = 0, ...others] = NEW_IDS.filter((nodeId) => nodeId !== leader);
  const majority = (NODES + 1) / 2;
  const down = [leader, ...others].slice(0, NODES - majority);
  await Promise.all(down.map((nodeId) => cluster.kill(nodeId)));
  await cluster.leader();
  const refusal = `${majority - 1} of ${NODES - 1} voters would be reached, ${majority} are wanted`;
  await t.rejects(member('remove', String(removed)), new RegExp(refusal));
  await Promise.all(down.map((nodeId) => cluster.restart(nodeId)));
  await cluster.settled();
  t.match(await member('remove', String(removed)), `node ${removed} is no member`);
  t.equal(await cluster.ended(removed), 'status 78');
});
