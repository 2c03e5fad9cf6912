/**
 * Backup and restore with real nodes and the real command.
 *
 * What the runbooks of docs/operations/backup.md say, in their order. Times for RPO and RTO are
 * printed.
 */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { acquireOperation, type Grant, grantIn } from '../acceptance/operations.js';
import { sized } from '../acceptance/size.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import {
  AT_ONCE,
  checkAudit,
  checkGrace,
  checkRestored,
  endWait,
  GRANTS,
  grantMany,
  greatest,
  json,
  memberArguments,
  scratch,
  startRestored,
  TTL_MS,
} from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const NODES = sized(3, 5);
const LATER_GRANTS = sized(500, 5_000);

t.test(`a backup under load, ${LATER_GRANTS} grants later, restored twice`, async (t) => {
  const directory = scratch(t);
  const place = (...names: string[]) => path.join(directory, ...names);
  const old = await Cluster.start({ test: t, nodes: NODES });
  const at = new LeaderCaller(old);
  const before = await grantMany(at, 'before', GRANTS);
  const follower = await old.follower();
  const load = grantMany(at, 'meanwhile', 2 * GRANTS);
  const backupWords = ['--endpoints', old.endpointList, '--peers', old.peerEndpoint(follower)];
  const taken = await json('backup', '--to', place('backup'), ...backupWords);
  const meanwhile = await load;
  const record = await json('verify', '--backup', place('backup'));
  matchExactly(t, record, { sound: true, digest: taken['digest'] });
  t.strictSame(record['faults'], []);
  t.ok(Number(taken['revision']) >= greatest(before), 'all that was acknowledged before is in it');

  const later = await grantMany(at, 'later', LATER_GRANTS);
  const [settled] = await old.settled();
  const quiet = await json('backup', '--to', place('quiet'), ...backupWords);
  t.equal(quiet['digest'], settled?.digest, 'the digest is that of every node');
  at.close();
  await old.close();

  const above = Math.max(greatest(meanwhile), greatest(later));
  const restore = (to: string, count: number, ...more: string[]) => {
    const words = ['restore', '--from', place('backup'), '--to', place(to), ...more];
    return json(...words, ...memberArguments(count), '--reason', 'a test');
  };
  const local = await runInProcess(['restore', '--from', place('backup'), '--to', place('local')]);
  t.equal(fs.readdirSync(place('local')).length, 5, 'without --peers, it is the local cluster');
  const peers = old.nodeIds.map((nodeId) => `${nodeId}=${old.peerEndpoint(nodeId)}`).join(',');
  t.match(local.err, `The old cluster had ${NODES}.`, 'and a warning says so');
  t.match(local.err, `--peers ${peers} --clients 1=${old.endpoint(1)},`);
  const restoringMs = performance.now();
  const one = await restore('one', 1);
  const restoredMs = Math.round(performance.now() - restoringMs);
  const alone = await startRestored(t, 1, (nodeId) => place('one', `node-${nodeId}`));
  const startedMs = Math.round(performance.now() - restoringMs);
  const first = await checkRestored(t, alone, before, above);
  await checkAudit(t, alone, /from a backup of cluster [0-9a-f]{32} at index \d+.*: a test/);
  await alone.close();
  const waiting = await restore('waiting', 1, '--grace', '1s');
  t.match(String(waiting['warnings']), /--grace never shortens the wait/);
  t.equal(waiting['grace_ms'], one['grace_ms']);
  await checkGrace(t, place('waiting'));

  const [whole, stranger] = await Promise.all([
    restore('whole', NODES),
    restore('stranger', NODES, '--copy'),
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
      `first grant ${first.ms} ms behind that`,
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
  const directory = scratch(t);
  const place = (...names: string[]) => path.join(directory, ...names);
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
  const killed = await runCli(t, [...restore, ...memberArguments(3)], environment);
  t.equal(killed.status, 'SIGKILL', killed.err);
  const name = fs.readdirSync(directory).find((each) => each.startsWith('new.unfinished-'));
  const draft = place(name ?? '', 'node-1');
  t.ok(fs.existsSync(path.join(draft, 'state')), 'the draft is left behind');
  t.notOk(fs.existsSync(place('new')));
  const refused = await startRestoredAlone(t, draft);
  t.equal(refused.status, 78, refused.out + refused.err);
  t.match(refused.out + refused.err, /restore again/);
  await json(...restore, ...memberArguments(1));
  const cluster = await startRestored(t, 1, (nodeId) => place('new', `node-${nodeId}`));
  await endWait(cluster);
  const again = new LeaderCaller(cluster);
  const reply = await again.call(acquireOperation('x', 'before/0', TTL_MS));
  t.ok(grantIn(reply).token > (grant as Grant).token);
  again.close();
});

/** Starts node 1 from a directory and waits for its end. */
function startRestoredAlone(t: Test, directory: string) {
  const addresses = ['--client', '127.0.0.1:1', '--peer', '127.0.0.1:2'];
  const members = ['--peers', '1=127.0.0.1:2', '--clients', '1=127.0.0.1:1'];
  return runCli(t, ['serve', '--node-id', '1', '--data', directory, ...addresses, ...members]);
}
