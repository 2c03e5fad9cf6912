import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import t from 'tap';
import { unfitFileSystem } from '../../src/storage/unfit-storage.js';
import { matchExactly } from '../repo/match-exactly.js';
import { sized } from './acceptance/size.js';
import { runCli } from './harness/cli.js';
import { Cluster } from './harness/cluster.js';
import { runMember } from './harness/member-cli.js';
import { waitFor } from './harness/wait-for.js';

const cluster = await Cluster.start({ test: t, nodes: sized(3, 5) });

t.test('real nodes found themselves, elect, and agree', async (t) => {
  const leader = await cluster.leader();
  t.ok(cluster.nodeIds.includes(leader));
  const statuses = await cluster.settled();
  t.equal(new Set(statuses.map((status) => status.digest)).size, 1);
  for (const nodeId of cluster.nodeIds) {
    const serving = cluster
      .output(nodeId)
      .split('\n')
      .filter((line) => line.includes('"serving"'));
    t.equal(serving.length, 1, 'one line says that the node serves');
    const durable = unfitFileSystem(cluster.dataDirectory(nodeId)) === '';
    matchExactly(t, JSON.parse(serving[0] ?? ''), { level: 'info', node: nodeId, durable });
  }
});

t.test('SIGTERM is an orderly end with status 0; --bootstrap again changes nothing', async (t) => {
  const leader = await cluster.leader();
  t.equal(await cluster.terminate(leader), 'status 0');
  const next = await cluster.leaderOtherThan(leader);
  t.not(next, leader);
  t.match(cluster.output(leader), /"message":"stopped"/);
  cluster.launchOnly(leader, true);
  await waitFor('the node to answer', () => cluster.status(leader));
  await cluster.settled();
});

t.test('a second process on one directory is refused with 78', async (t) => {
  const second = await Cluster.start({
    test: t,
    nodes: 1,
    nodeArguments: () => ['--data', cluster.dataDirectory(1)],
    waitsForLeader: false,
  });
  t.equal(await second.ended(1), 'status 78');
  t.match(second.output(1), /FOLDER_LOCKED/);
});

t.test('a wiped node is refused with 78 and does not touch the cluster', async (t) => {
  const leader = await cluster.leader();
  const victim = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? 0;
  await cluster.kill(victim);
  rmSync(cluster.dataDirectory(victim), { recursive: true });
  for (const isBootstrap of [false, true]) {
    cluster.launchOnly(victim, isBootstrap);
    t.equal(await cluster.ended(victim), 'status 78');
  }
  t.match(cluster.output(victim), /Refusing to join cluster .* as node \d.*member replace/);
  t.equal(await cluster.leader(), leader);
  await cluster.close();
});

t.test(
  'members have the zones they were bootstrapped with; one with a majority is warned of',
  async (t) => {
    const zones = ['a', 'b', 'a'];
    const nodeArguments = (nodeId: number): string[] => ['--zone', zones[nodeId - 1] ?? ''];
    const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments });
    t.match(cluster.output(2), /"zone":"b"/);
    const warning =
      '"message":"a zone holds a majority of the voters: the cluster is lost with it"';
    for (const nodeId of cluster.nodeIds) {
      const lines = cluster.output(nodeId).split('\n');
      const [line = '{}', ...more] = lines.filter((text) => text.includes(warning));
      matchExactly(t, JSON.parse(line), { level: 'warn', majorityZone: 'a', nodes: '1, 3' });
      t.same(more, [], 'once');
    }
    const http = cluster.nodeIds.map((nodeId) => cluster.httpUrl(nodeId).replace('http://', ''));
    const list = (...words: string[]): Promise<string> => {
      return runMember(cluster, 'list', '--http', http.join(','), ...words);
    };
    const table = await list();
    t.match(table, /^node 2 {2}voter {2}\S+ {2}zone b$/m);
    t.match(table, /^zone a holds a majority of the voters/m);
    const wanted = zones.map((zone, at) => ({ node: at + 1, role: 'voter', zone }));
    matchExactly(t, JSON.parse(await list('--json')), { members: wanted, zone_majority: 'a' });
    const metrics = await fetch(`${cluster.httpUrl(2)}/metrics`);
    t.match(await metrics.text(), /^holdfast_zone_majority 1$/m);

    zones[2] = 'c';
    await cluster.restart(3);
    t.match(cluster.output(3), /"wanted":"c","recorded":"a".*holdfast member replace/);
    matchExactly(
      t,
      JSON.parse(await list('--json')),
      { members: wanted },
      'what is recorded stands',
    );

    const remove = ['member', 'remove', '3', '--reason', 'test', '--timeout', '60s'];
    const removed = await runCli(t, remove, { HOLDFAST_ENDPOINTS: cluster.endpointList });
    matchExactly(t, removed, { status: 0, out: /node 3 is no member/ });
    const over = 'no zone holds a majority of the voters any more';
    await waitFor('the end to be told', () => cluster.output(2).includes(over));
    matchExactly(t, JSON.parse(await list('--json')), {
      members: wanted.slice(0, 2),
      zone_majority: null,
    });
  },
);

t.test('killed in the middle of bootstrap, the re-run ends in one cluster', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 3, waitsForLeader: false });
  // Whenever this comes, before, between or after the stores, the outcome must be the same.
  await waitFor('node 1 to speak', () => cluster.output(1).includes('"message"'));
  await cluster.kill(1);
  cluster.launchOnly(1, true);
  await cluster.leader();
  await cluster.settled(); // the other two may have elected without node 1
  const ids = cluster.nodeIds.map(
    (id) => /"cluster":"([0-9a-f]{32})"/.exec(cluster.output(id))?.[1],
  );
  t.equal(new Set(ids).size, 1);
  t.match(ids[0], /^[0-9a-f]{32}$/);
});

t.test('a port that is taken is refused with 78', async (t) => {
  const server = createServer();
  t.teardown(() => server.close());
  const port = await new Promise<number>((resolve) => {
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      resolve(typeof address === 'object' && address !== null ? address.port : 0);
    });
  });
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    nodeArguments: () => ['--peer', `127.0.0.1:${port}`],
    waitsForLeader: false,
  });
  t.equal(await cluster.ended(1), 'status 78');
  t.match(cluster.output(1), /cannot listen: .*EADDRINUSE/);
});
