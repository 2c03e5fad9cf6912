/**
 * Backup, restore and unsafe-recover with real nodes and the real command.
 *
 * What the runbooks of docs/OPERATIONS.md say, in their order. Figures for RPO and RTO are printed.
 */

import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import t, { type Test } from 'tap';
import { OutcomeCode } from '../../src/core/locks/outcome.js';
import type { Reply } from '../../src/wire/response.js';
import {
  acquireOperation,
  type Grant,
  grantIn,
  releaseOperation,
  renewOperation,
} from './acceptance/operations.js';
import { sized } from './acceptance/size.js';
import { runCli } from './cli.js';
import { runInProcess } from './cli-in-process.js';
import { Cluster } from './harness.js';
import { LeaderCaller } from './leader-caller.js';
import { reservePorts } from './ports.js';
import { waitFor } from './wait-for.js';

const TTL_MS = 3_600_000;
const AT_ONCE = 250;
const NODES = sized(3, 5);
const GRANTS = sized(250, 1_000);
const LATER_GRANTS = sized(500, 5_000);
const GRACE_MS = 1_000;
const GRACE = `${GRACE_MS}ms`;
const CONSENT = '--i-know-that-acknowledged-operations-may-be-lost';
/** Field of a LOCK_BUSY reply: the token of the holder. */
const HOLDER_TOKEN = 0;

/** Recorded as the members' addresses. Nothing listens there. */
const UNUSED_PORTS = await reservePorts(2 * NODES);

t.setTimeout(300_000);

function scratch(t: Test): string {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-backup-'));
  t.teardown(() => fs.rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Acquires `count` locks, many at once. */
async function grantMany(at: LeaderCaller, prefix: string, count: number): Promise<Grant[]> {
  const grants: Grant[] = [];
  for (let from = 0; from < count; from += AT_ONCE) {
    const names = Array.from({ length: AT_ONCE }, (_, i) => `${prefix}/${from + i}`);
    const calls = names.map((name) => at.call(acquireOperation(name, name, TTL_MS)));
    for (const reply of await Promise.all(calls)) grants.push(grantIn(reply));
  }
  return grants;
}

function greatest(grants: readonly Grant[]): number {
  return Math.max(...grants.map(({ token }) => token));
}

/** `--peers` and `--clients` for members 1 … count; nodes are told their ports when they start. */
function memberWords(count: number): string[] {
  const list = (from: number) =>
    Array.from({ length: count }, (_, at) => `${at + 1}=127.0.0.1:${UNUSED_PORTS[from + at]}`).join(
      ',',
    );
  return ['--peers', list(0), '--clients', list(NODES)];
}

async function json(...words: string[]) {
  const { status, out, err } = await runInProcess([...words, '--json']);
  if (status !== 0) throw new Error(`${words.join(' ')}: ${status}: ${err}`);
  return JSON.parse(out) as Record<string, unknown>;
}

/** Starts the nodes of a restored folder, each from its place below it. */
async function startRestored(t: Test, nodes: number, placeOf: (nodeId: number) => string) {
  const cluster = await Cluster.start({
    test: t,
    nodes,
    waitsForLeader: false, // a folder may be another cluster's, whose node follows nobody
    prepareFolder: (nodeId, folder) => {
      fs.renameSync(placeOf(nodeId), path.join(folder, 'data'));
    },
  });
  await cluster.leader(120_000);
  return cluster;
}

/** What a restored cluster must answer to who comes back from the old one. */
async function checkRestored(t: Test, cluster: Cluster, old: readonly Grant[], above: number) {
  const startedMs = performance.now();
  const at = new LeaderCaller(cluster);
  const [first, second] = old as readonly [Grant, Grant];
  const stale = await Promise.all([
    at.call(renewOperation(first.leaseId)),
    at.call(releaseOperation('gone', second.leaseId)),
  ]);
  for (const { code } of stale) t.equal(code, OutcomeCode.StaleLease, 'an old lease id is stale');
  const wait = acquireOperation('before/0', 'before/0', TTL_MS, 60_000);
  const again: Reply = await at.call(wait);
  t.equal(again.code, OutcomeCode.Ok, 'who waits is granted when it is over');
  const granted = grantIn(again);
  t.not(granted.leaseId, first.leaseId, 'an old request id is a new request');
  const grants = [granted, ...(await grantMany(at, 'after', AT_ONCE))];
  const least = Math.min(...grants.map(({ token }) => token));
  t.ok(least > above, `token ${least} is above ${above}`);
  at.close();
  return { grants, ms: Math.round(performance.now() - startedMs) };
}

/** `folder` was restored with a grace that outlasts the test. */
async function checkGrace(t: Test, folder: string): Promise<void> {
  const cluster = await startRestored(t, 1, () => path.join(folder, 'node-1'));
  const at = new LeaderCaller(cluster);
  const busy = await at.call(acquireOperation('try', 'after/try', TTL_MS));
  t.equal(busy.code, OutcomeCode.LockBusy, 'nothing is granted in the grace');
  t.equal(busy.fields[HOLDER_TOKEN], 0, 'and nobody holds it');
  at.close();
  await cluster.close();
}

async function checkAudit(t: Test, cluster: Cluster, words: RegExp) {
  const end = await runInProcess(['audit', '--json', '--endpoints', cluster.endpointList]);
  const [line = ''] = end.out.split('\n');
  t.match(JSON.parse(line), { type: 'restored', actor: 0, command: 'restored', reason: words });
  const verified = await runInProcess(['verify', '--endpoints', cluster.endpointList]);
  // Where a node stands alone, or one is down, something is left unproven (69), and no fault (1).
  t.match(verified.out, /\nno fault( in what could be verified)?\n$/, verified.out);
  t.not(verified.status, 1);
}

t.test(`a backup under load, ${LATER_GRANTS} grants later, restored twice`, async (t) => {
  const folder = scratch(t);
  const place = (...names: string[]) => path.join(folder, ...names);
  const old = await Cluster.start({ test: t, nodes: NODES });
  const at = new LeaderCaller(old);
  const before = await grantMany(at, 'before', GRANTS);
  const follower = await old.follower();
  const load = grantMany(at, 'meanwhile', 2 * GRANTS);
  const backupWords = ['--endpoints', old.endpointList, '--peers', old.peerEndpoint(follower)];
  const taken = await json('backup', '--to', place('backup'), ...backupWords);
  const meanwhile = await load;
  const record = await json('verify', '--backup', place('backup'));
  t.match(record, { sound: true, digest: taken['digest'] });
  t.strictSame(record['faults'], []);
  t.ok(Number(taken['revision']) >= greatest(before), 'all that was acknowledged before is in it');

  const later = await grantMany(at, 'later', LATER_GRANTS);
  const [settled] = await old.settled();
  const quiet = await json('backup', '--to', place('quiet'), ...backupWords);
  t.equal(quiet['digest'], settled?.digest, 'the digest is that of every node');
  at.close();
  await old.close();

  const above = Math.max(greatest(meanwhile), greatest(later));
  const restore = (to: string, count: number, grace = GRACE) => {
    const words = ['restore', '--from', place('backup'), '--to', place(to), '--grace', grace];
    return json(...words, ...memberWords(count), '--reason', 'a test');
  };
  const restoringMs = performance.now();
  const one = await restore('one', 1);
  const restoredMs = Math.round(performance.now() - restoringMs);
  const alone = await startRestored(t, 1, (nodeId) => place('one', `node-${nodeId}`));
  const startedMs = Math.round(performance.now() - restoringMs);
  const first = await checkRestored(t, alone, before, above);
  await checkAudit(t, alone, /from a backup of cluster [0-9a-f]{32} at index \d+.*: a test/);
  await alone.close();
  await restore('waiting', 1, '1h');
  await checkGrace(t, place('waiting'));

  const [whole, stranger] = await Promise.all([
    restore('whole', NODES),
    restore('stranger', NODES),
  ]);
  const ids = [taken, one, whole, stranger].map((each) => each['cluster_id']);
  t.equal(new Set(ids).size, 4, 'every restore is a cluster of its own');
  const cluster = await startRestored(t, NODES, (nodeId) =>
    place(nodeId === NODES ? 'stranger' : 'whole', `node-${nodeId}`),
  );
  await checkRestored(t, cluster, before, greatest(first.grants));
  await waitFor('the folder of another restore to be refused', () =>
    new RegExp(`of cluster ${stranger['cluster_id']}, wanted ${whole['cluster_id']}`).test(
      cluster.nodeIds
        .slice(0, -1)
        .map((nodeId) => cluster.output(nodeId))
        .join('\n'),
    ),
  );
  t.equal((await cluster.status(NODES)).leaderId, 0, 'it follows nobody');
  await cluster.kill(NODES);
  await checkAudit(t, cluster, /: a test$/);
  const digests = await cluster.settled();
  t.equal(new Set(digests.map(({ digest }) => digest)).size, 1, 'the others have one state');
  t.comment(
    `backup ${taken['took_ms']} ms, restore ${restoredMs} ms, serving after ${startedMs} ms, ` +
      `first grant ${first.ms} ms behind that with a grace of ${GRACE}`,
  );
});

/** A preload that kills its process when it is about to rename something to `target`. */
function killAtRename(target: string): string {
  return `const fs = require('node:fs');
const { renameSync } = fs;
fs.renameSync = (from, to) => {
  if (to === ${JSON.stringify(target)}) process.kill(process.pid, 'SIGKILL');
  renameSync(from, to);
};`;
}

t.test('a restore that is killed leaves nothing to start from', async (t) => {
  const folder = scratch(t);
  const place = (...names: string[]) => path.join(folder, ...names);
  const source = await Cluster.start({ test: t, nodes: 1 });
  const at = new LeaderCaller(source);
  const [grant] = await grantMany(at, 'before', AT_ONCE);
  at.close();
  const words = ['--endpoints', source.endpointList, '--peers', source.peerEndpoint(1)];
  await json('backup', '--to', place('backup'), ...words);
  await source.close();
  const restore = ['restore', '--from', place('backup'), '--to', place('new')];
  fs.writeFileSync(place('kill.cjs'), killAtRename(place('new')));
  const environment = { NODE_OPTIONS: `--require ${JSON.stringify(place('kill.cjs'))}` };
  const killed = await runCli(t, [...restore, ...memberWords(3)], environment);
  t.equal(killed.status, 'SIGKILL', killed.err);
  const name = fs.readdirSync(folder).find((each) => each.startsWith('new.unfinished-'));
  const draft = place(name ?? '', 'node-1');
  t.ok(fs.existsSync(path.join(draft, 'state')), 'the draft is left behind');
  t.notOk(fs.existsSync(place('new')));
  const refused = await startRestoredAlone(t, draft);
  t.equal(refused.status, 78, refused.out + refused.err);
  t.match(refused.out + refused.err, /restore again/);
  await json(...restore, ...memberWords(1), '--grace', '0');
  const cluster = await startRestored(t, 1, (nodeId) => place('new', `node-${nodeId}`));
  const again = new LeaderCaller(cluster);
  const reply = await again.call(acquireOperation('x', 'before/0', TTL_MS));
  t.ok(grantIn(reply).token > (grant as Grant).token);
  again.close();
});

/** Starts node 1 from a folder and waits for its end. */
function startRestoredAlone(t: Test, folder: string) {
  const addresses = ['--client', '127.0.0.1:1', '--peer', '127.0.0.1:2'];
  const members = ['--peers', '1=127.0.0.1:2', '--clients', '1=127.0.0.1:1'];
  return runCli(t, ['serve', '--node-id', '1', '--data', folder, ...addresses, ...members]);
}

t.test('what is left of a lost majority goes on, with the most advanced log', async (t) => {
  const folder = scratch(t);
  const place = (...names: string[]) => path.join(folder, ...names);
  // Two folders are no majority of four.
  const old = await Cluster.start({ test: t, nodes: sized(4, 5) });
  const leader = await old.leader();
  const behind = old.nodeIds.find((nodeId) => nodeId !== leader)!;
  const at = new LeaderCaller(old);
  // In order: a node may have applied entries that its own disk does not have yet.
  await old.terminate(behind);
  const grants = await grantMany(at, 'before', GRANTS);
  at.close();
  await old.settled();
  await Promise.all(old.runningIds.map((nodeId) => old.kill(nodeId)));
  const folders = [behind, leader].flatMap((nodeId) => ['--folder', old.dataFolder(nodeId)]);
  const recover = (to: string, grace: string) => [
    'unsafe-recover',
    ...folders,
    '--to',
    place(to),
    '--grace',
    grace,
  ];
  const words = recover('new', GRACE);
  const reason = ['--reason', 'three disks burnt', ...memberWords(1)];
  const asked = await runCli(t, [...words, ...reason]);
  t.equal(asked.status, 64);
  t.match(asked.err, new RegExp(`node ${leader} has the most advanced log`));
  t.match(asked.err, /WARNING: whatever the missing nodes acknowledged behind that is lost/);
  t.match(asked.err, /is required: read the above/);
  t.notOk(fs.existsSync(place('new')), 'without the consent nothing is written');
  const unnamed = await runInProcess([...words, ...memberWords(1), CONSENT]);
  t.match(unnamed.err, /--reason: is required/);

  await old.restart(leader);
  const open = await runCli(t, [...words, ...reason, CONSENT]);
  t.equal(open.status, 78, 'a node that runs has its folder open');
  t.match(open.err, /FOLDER_IN_USE: Stop process \d+ first/);
  await old.kill(leader);

  await json(...recover('waiting', '1h'), ...reason, CONSENT);
  await checkGrace(t, place('waiting'));
  const recovered = await json(...words, ...reason, CONSENT);
  t.match(recovered, { taken_node_id: leader, survivors: [{ node_id: behind }, {}] });
  const cluster = await startRestored(t, 1, (nodeId) => place('new', `node-${nodeId}`));
  await checkRestored(t, cluster, grants, greatest(grants));
  await checkAudit(t, cluster, /^unsafely from node \d.*are lost, by .*: three disks burnt$/);
});
