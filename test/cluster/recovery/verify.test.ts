/**
 * Verify, scrub and repair on real nodes: sound while they work, a flipped bit found and told
 * by the node that has it, and its repair.
 */

import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { acquireOperation, grantIn } from '../acceptance/operations.js';
import { sized } from '../acceptance/size.js';
import { Cli, runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL, takeSnapshots } from '../harness/compact.js';
import { damageLog } from '../harness/damage.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { waitFor } from '../harness/wait-for.js';

const TTL_MS = 3_600_000;
const NODES = sized(3, 5);
const LOCKS = sized(40, 300);
const WORDS = [...NO_LOG_TAIL, '--scrub-mib', '100'];

/** Acquires one lock after the other, each in an entry of its own. */
class Work {
  count = 0;
  constructor(private readonly cluster: Cluster) {}

  async acquire(count: number): Promise<void> {
    const caller = new LeaderCaller(this.cluster);
    for (let at = 0; at < count; at += 1) {
      this.count += 1;
      const name = `verify/${this.count}`;
      grantIn(await caller.call(acquireOperation(name, name, TTL_MS)));
    }
    caller.close();
  }
}

function httpList(cluster: Cluster): string {
  return cluster.nodeIds.map((id) => cluster.httpUrl(id).replace('http://', '')).join(',');
}

function verify(cluster: Cluster, ...words: string[]) {
  const where = ['--endpoints', cluster.endpointList, '--http', httpList(cluster)];
  return runInProcess(['verify', ...where, ...words]);
}

async function metric(cluster: Cluster, nodeId: number, name: string): Promise<number> {
  const text = await (await fetch(`${cluster.httpUrl(nodeId)}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1]);
}

t.test(
  'a cluster is verified while it works, and its damage found, told and repaired',
  async (t) => {
    const cluster = await Cluster.start({ test: t, nodes: NODES, nodeArguments: () => WORDS });
    const work = new Work(cluster);
    await work.acquire(LOCKS);
    await compact(cluster);

    await t.test('all is sound, also while locks are taken', async (t) => {
      const working = work.acquire(LOCKS);
      const { status, out, err } = await verify(cluster, '--scrub', '--every-node', '--json');
      await working;
      t.equal(status, 0, out + err);
      const report = JSON.parse(out);
      t.strictSame([report.sound, report.findings, report.unproven], [true, [], []]);
      t.strictSame(report.digests.compared, cluster.nodeIds);
      t.match(report.digests.digest, /^[0-9a-f]{32}$/);
      t.equal(report.scrubs.length, NODES);
      for (const scrub of report.scrubs)
        t.ok(scrub.passes >= 1 && scrub.segments > 0, scrub.address);
      t.equal(report.streams.length, NODES);
      for (const { from, to, locks } of report.streams) {
        t.ok(from === 1 && to >= LOCKS && locks >= LOCKS, `${from} ${to}`);
      }
    });

    const leader = await cluster.leader();
    const victim = cluster.nodeIds.find((nodeId) => nodeId !== leader) as number;
    const directory = cluster.dataDirectory(victim);

    await t.test('words for people; what is not asked is said', async (t) => {
      const { status, out } = await verify(cluster);
      t.equal(status, 0, out);
      const nodes = cluster.nodeIds.join(' ');
      t.match(out, new RegExp(`^digests {4}nodes ${nodes}, at index \\d+: [0-9a-f]{32}$`, 'm'));
      t.match(out, /^disks {6}node 1: \d+ segments?, \d+ snapshots?, .* ago, 0 faults$/m);
      t.match(out, /^events {5}node \d: revisions 1 to \d+; \d+ locks in use compared$/m);
      t.match(out, /\nno fault\n$/);
      const blind = await runInProcess(['verify', '--endpoints', cluster.endpointList]);
      t.equal(blind.status, 0, blind.out);
      t.match(blind.out, /^disks {6}node 1: .*\nno fault\n$/ms, 'it finds the HTTP ports itself');
      const held = await runInProcess(['verify', '--folder', directory]);
      t.equal(held.status, 78);
      t.match(held.err, new RegExp(`FOLDER_IN_USE: Stop process ${cluster.pid(victim)} first`));
    });

    await t.test('a flipped bit is found by the running node', async (t) => {
      await compact(cluster, [victim]);
      await work.acquire(1);
      await cluster.settled();
      t.equal((await verify(cluster, '--scrub')).status, 0, 'everything is sealed now');
      const place = damageLog(directory, `verify/${work.count}`);
      const { status, out } = await verify(cluster, '--scrub', '--json');
      t.equal(status, 1, out);
      const { findings } = JSON.parse(out);
      matchExactly(t, findings, [{ check: 'scrub', found: /the record has a wrong checksum/ }]);
      const { where } = findings[0];
      t.match(where, new RegExp(`^node ${victim}: ${place}, index \\d+$`));
      t.equal(await metric(cluster, victim, 'holdfast_scrub_faults'), 1);
      t.ok((await metric(cluster, victim, 'holdfast_scrub_bytes_total')) > 1_000);
      t.equal(await metric(cluster, leader, 'holdfast_scrub_faults'), 0);
      const line = cluster
        .output(victim)
        .split('\n')
        .find((each) => each.includes('the disk is damaged'));
      matchExactly(t, JSON.parse(line ?? '{}'), { level: 'error', kind: 'log', file: place });
      await work.acquire(1);
      await cluster.settled();
      t.pass('and it goes on serving');
    });

    await t.test('a node that is down is told as not verified', async (t) => {
      await cluster.kill(victim);
      const { status, out } = await verify(cluster);
      t.equal(status, 69, out);
      t.match(out, new RegExp(`not verified: node ${victim} does not answer`));
      cluster.launchOnly(victim);
      t.equal(await cluster.ended(victim), 'status 74', 'its start is refused');
    });

    await t.test('a repair brings it back', async (t) => {
      const check = ['verify', '--folder', directory];
      const repair = ['repair', '--folder', directory, '--endpoints', cluster.endpointList];
      const found = await runCli(t, check);
      t.equal(found.status, 74, found.err);
      t.match(found.out, /log: .*: index \d+: the record has a wrong checksum/);
      const hasty = await runCli(t, [...repair, '--wait', '0s']);
      t.equal(hasty.status, 69, hasty.err);
      t.match(hasty.err, /NO_SNAPSHOT: .* no member gave a snapshot of index \d+ or later: node/);
      const repairing = new Cli(t, repair);
      await waitFor('the repair to wait', () => repairing.err.includes('waiting for a snapshot'));
      await takeSnapshots(cluster, cluster.runningIds);
      const repaired = await repairing.ended;
      t.equal(repaired.status, 0, repaired.err);
      t.match(repaired.out, /the folder has the snapshot of index \d+, from node \d: start/);
      const sound = await runCli(t, check);
      t.equal(sound.status, 0, sound.out);
      await cluster.restart(victim);
      // Its snapshot may be of all that has happened: a stream without an event is not verified.
      await work.acquire(1);
      await cluster.settled();
      const { status, out } = await verify(cluster, '--scrub');
      t.equal(status, 0, out);
      await takeSnapshots(cluster, [victim]);
      t.equal((await cluster.status(victim)).counters['snapshots_taken'], 1, 'one of its own');
      await cluster.settled();
    });
  },
);
