/** A backup into the data directories of a new cluster: what is refused, what is written, when. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import {
  RESTORE_REVISION_BUMP,
  REVISIONS_PER_SECOND,
  secondReaching,
} from '../../../src/core/locks/revision-floors.js';
import { RESTORED_REVISION_MAX } from '../../../src/limits.js';
import { planDev } from '../../../src/ops/local-cluster/dev-plan.js';
import { BASE_PORT_DEFAULT, localNodes } from '../../../src/ops/local-cluster/layout.js';
import { type RestorePlan, restoreBackup } from '../../../src/ops/recovery/restore.js';
import { recoverUnsafely } from '../../../src/ops/recovery/unsafe-recover.js';
import { restoreStart } from '../../../src/server/disk/start-state.js';
import { writeBackupRecord } from '../../../src/storage/backup/backup-directory.js';
import { openLog } from '../../../src/storage/log/log.js';
import { checkDirectory } from '../../../src/storage/scrub/directory-check.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { makeBackup } from '../../unit/storage/backup-maker.js';
import { flipAt, makeFixture, treeOf } from '../../unit/storage/scrub/scrub-fixture.js';

const INDEX = 120;
const MEMBERS = [1, 2, 5].map((nodeId) => ({
  nodeId,
  peer: { host: '127.0.0.1', port: 7_600 + nodeId },
  client: { host: '127.0.0.1', port: 7_400 + nodeId },
}));

const BASE = { members: MEMBERS, revisionFloor: 0, graceMs: null, reason: 'a test' };

function fixture(t: Test, parent = t.testdir({})) {
  const from = path.join(parent, 'backup');
  const record = makeBackup(from, INDEX);
  const to = path.join(parent, 'restored');
  const plan: RestorePlan = { ...BASE, from, to };
  return { parent, from, to, record, plan };
}

/** Opens a data directory as a node does at its start. */
async function start(directory: string, nodeId: number) {
  const { log, state, snapshot, identity } = await openLog({
    directory,
    nodeId,
    onFatal: (reason) => t.fail(reason),
  });
  try {
    const { firstIndex, lastIndex, hardState } = state;
    const from = { dataDirectory: directory, snapshot, firstIndex, hashSeeds: new Uint32Array(2) };
    const restored = restoreStart(from, { info: () => undefined });
    return { machine: restored?.machine, firstIndex, lastIndex, hardState, identity };
  } finally {
    await log.close();
  }
}

t.test('each refusal says what to do, and leaves nothing', async (t) => {
  const { parent, from, to, plan } = fixture(t);
  const before = () => treeOf(parent).filter((line) => !line.startsWith('backup'));
  const clean = before();
  const refused = async (words: RegExp, code: string, changed: Partial<RestorePlan> = {}) => {
    await t.rejects(restoreBackup({ ...plan, ...changed }), { code, message: words });
  };
  await refused(/Name another folder with --to, or move .*backup away/, 'FOLDER_NOT_EMPTY', {
    to: from,
  });
  await refused(/Name another folder/, 'FOLDER_NOT_EMPTY', { to: path.join(from, 'MANIFEST') });
  await refused(/is not a backup: BACKUP.json is missing/, 'USAGE', { from: parent });
  await refused(/look at it and at this machine/, 'USAGE', {
    revisionFloor: RESTORED_REVISION_MAX + 1,
  });
  const record = path.join(from, 'BACKUP.json');
  const text = fs.readFileSync(record, 'utf8');
  fs.writeFileSync(record, text.replace('"format": 1', '"format": 3'));
  await refused(/with the release that made it.*format 3, this build knows 2/, 'BACKUP_NEWER');
  fs.writeFileSync(record, text);
  flipAt(path.join(from, 'chunk-000002'), 100);
  await refused(/Take another backup: .*chunk-000002 has a wrong checksum/, 'BACKUP_DAMAGED');
  t.strictSame(before(), clean);
  t.notOk(fs.existsSync(to));
});

t.test('every member starts from its directory, with the same state', async (t) => {
  const { parent, to, record, plan } = fixture(t);
  fs.mkdirSync(to);
  const beforeS = Math.floor(Date.now() / 1_000);
  const { cluster } = await restoreBackup(plan);
  t.ok(cluster.revision >= record.revision + RESTORE_REVISION_BUMP);
  t.ok(cluster.revision >= beforeS * REVISIONS_PER_SECOND);
  const second = secondReaching(cluster.revision);
  t.ok(Math.floor(Date.now() / 1_000) > second, 'it ends in a later second than it names');
  t.equal(cluster.revisionBefore, record.revision);
  t.equal(cluster.graceMs, 48 * 3_600_000, 'the longest TTL and lock delay that are allowed');
  t.equal(cluster.estimateMs, 3_600_000, 'the largest TTL of the state');
  t.not(cluster.clusterId, record.clusterId);
  t.strictSame(fs.readdirSync(parent).sort(), ['backup', 'restored'], 'no draft is left');
  t.strictSame(fs.readdirSync(to).sort(), ['node-1', 'node-2', 'node-5']);
  const disks = new Set<string>();
  for (const { nodeId } of MEMBERS) {
    const directory = path.join(to, `node-${nodeId}`);
    const { identity, log, faults, replay } = checkDirectory(directory);
    t.strictSame(faults, []);
    matchExactly(t, log, { first: INDEX + 1, last: INDEX + 1 });
    matchExactly(t, replay, { end: { index: INDEX + 1, revision: cluster.revision + 1 } });
    t.strictSame(
      identity.bootstrapRecord?.members.map((member) => member.nodeId),
      [1, 2, 5],
    );
    disks.add(Buffer.from(identity.state!.diskId).toString('hex'));
    const started = await start(directory, nodeId);
    matchExactly(t, started, { firstIndex: INDEX + 1, lastIndex: INDEX + 1 });
    t.strictSame(started.hardState, { term: 3, votedFor: 0 });
    t.equal(started.machine?.digest(), cluster.digest);
    t.equal(started.machine?.counts.leases, 0);
  }
  t.equal(disks.size, 3, 'every folder is a disk of its own');
  await t.rejects(restoreBackup(plan), { code: 'FOLDER_NOT_EMPTY' });
  const local = path.join(parent, 'local');
  const nodes = localNodes(local, BASE_PORT_DEFAULT);
  await restoreBackup({ ...plan, to: local, members: nodes });
  const { isBootstrapping, wiped } = planDev(local, nodes);
  t.strictSame([isBootstrapping, wiped], [false, []], 'npm start goes on from there');
});

t.test('a clock before the time of the backup is refused, unless a floor is given', async (t) => {
  const { to, record, plan } = fixture(t);
  const later = { ...record, takenAt: Math.floor(Date.now() / 1_000) + 3_600 };
  fs.rmSync(path.join(plan.from, 'BACKUP.json'));
  writeBackupRecord(plan.from, later);
  await t.rejects(restoreBackup(plan), { message: /Correct the clock, or give --revision-floor/ });
  t.notOk(fs.existsSync(to));
  await t.resolves(restoreBackup({ ...plan, revisionFloor: 1 }));
});

t.test('a second restore begins above the first, whatever it was asked', async (t) => {
  const { parent, plan } = fixture(t);
  const first = await restoreBackup({ ...plan, to: path.join(parent, 'first') });
  const second = await restoreBackup({ ...plan, to: path.join(parent, 'second'), graceMs: 7 });
  t.ok(second.cluster.revision >= first.cluster.revision + REVISIONS_PER_SECOND);
  t.not(second.cluster.clusterId, first.cluster.clusterId);
  t.equal(second.cluster.estimateMs, first.cluster.estimateMs, 'a short --grace has no effect');
  const revisionFloor = second.cluster.revision + 2 * RESTORE_REVISION_BUMP;
  const third = await restoreBackup({ ...plan, to: path.join(parent, 'third'), revisionFloor });
  t.equal(third.cluster.revision, revisionFloor);
});

const CALLS = [
  'mkdirSync',
  'mkdtempSync',
  'renameSync',
  'fsyncSync',
  'rmSync',
  'openSync',
] as const;

/** Runs `work`; so many calls of the file system pass, then each throws. False: it was cut off. */
async function crashAt(after: number, work: () => Promise<unknown>): Promise<boolean> {
  const saved = CALLS.map((name) => [name, fs[name]] as const);
  let calls = 0;
  for (const [name, real] of saved) {
    Object.assign(fs, {
      [name]: (...given: unknown[]) => {
        if (calls >= after) throw new Error('crashed');
        calls += 1;
        return (real as (...args: unknown[]) => unknown)(...given);
      },
    });
  }
  try {
    await work();
    return true;
  } catch (error) {
    if ((error as Error).message !== 'crashed') throw error;
    return false;
  } finally {
    Object.assign(fs, Object.fromEntries(saved));
  }
}

t.test('cut off at any point, nothing is there that a node would start from', async (t) => {
  const { parent, plan } = fixture(t);
  let points = 0;
  let named = 0;
  for (let isThrough = false; !isThrough; points += 1) {
    const place = path.join(parent, `try-${points}`);
    const to = path.join(place, 'restored');
    fs.mkdirSync(place);
    const members = MEMBERS.slice(0, 1);
    isThrough = await crashAt(points, () => restoreBackup({ ...plan, members, to }));
    for (const name of fs.readdirSync(place)) {
      if (name === 'restored') {
        named += 1;
        for (const { nodeId } of members) {
          const directory = path.join(to, `node-${nodeId}`);
          t.strictSame(checkDirectory(directory).faults, [], `whole from its name on: ${points}`);
        }
        continue;
      }
      const directory = path.join(place, name, 'node-1');
      await t.rejects(start(directory, 1), { code: 'FOLDER_UNUSABLE', message: /restore again/ });
    }
    fs.rmSync(place, { recursive: true });
  }
  t.ok(points > 30, `${points} points`);
  t.ok(named >= 2 && named < points / 2, `${named} of them behind the rename`);
});

t.test('what is left of a lost majority becomes a cluster, once it is meant', async (t) => {
  const parent = t.testdir({});
  const directory = await makeFixture(t, {
    snapshots: [150],
    last: 320,
    directory: path.join(parent, 'node-1'),
  });
  const plan = { ...BASE, to: path.join(parent, 'recovered'), directories: [directory] };
  const before = treeOf(directory);
  const refuse = () => {
    throw new Error('not meant');
  };
  await t.rejects(recoverUnsafely({ ...plan, onSurvey: refuse }), /not meant/);
  t.strictSame(treeOf(directory), before, 'the old folder is only read');
  t.strictSame(fs.readdirSync(parent).sort(), ['node-1']);
  const { survey, cluster } = await recoverUnsafely({ ...plan, onSurvey: () => undefined });
  matchExactly(t, survey, {
    clusterId: '07'.repeat(16),
    taken: { nodeId: 1, term: 1, index: 320, committedIndex: 319 },
    missing: [2, 3],
  });
  t.ok(cluster.revision >= 320 + RESTORE_REVISION_BUMP);
  matchExactly(t, await start(path.join(plan.to, 'node-5'), 5), {
    firstIndex: 321,
    lastIndex: 321,
  });
});

t.test('directories that are open, damaged, doubled or a majority are refused', async (t) => {
  const parent = t.testdir({});
  const place = (name: string) => path.join(parent, name);
  const one = await makeFixture(t, { last: 50, directory: place('one') });
  const onSurvey = () => undefined;
  const plan = { ...BASE, to: place('recovered'), onSurvey };
  const open = await openLog({ directory: one, nodeId: 1, onFatal: (reason) => t.fail(reason) });
  await t.rejects(recoverUnsafely({ ...plan, directories: [one] }), { code: 'FOLDER_LOCKED' });
  await open.log.close();
  fs.cpSync(one, place('twin'), { recursive: true });
  const twins = { ...plan, directories: [one, place('twin')] };
  await t.rejects(recoverUnsafely(twins), { code: 'USAGE', message: /both of node 1/ });
  const damaged = place('twin');
  fs.truncateSync(path.join(damaged, 'state', 'data.mdb'), 5_000);
  await t.rejects(recoverUnsafely({ ...plan, directories: [damaged] }), {
    code: 'FOLDER_DAMAGED',
    message: /Leave it out/,
  });
  const { plan: restore } = fixture(t, parent);
  const whole = await restoreBackup({ ...restore, to: place('whole') });
  const [first = '', second = ''] = whole.cluster.directories;
  await t.rejects(recoverUnsafely({ ...plan, directories: [first, second] }), {
    code: 'MAJORITY_SURVIVES',
    message: /Start these nodes instead/,
  });
  const mixed = { ...plan, directories: [one, first] };
  await t.rejects(recoverUnsafely(mixed), { code: 'USAGE', message: /folders of one cluster/ });
  const unfounded = await makeFixture(t, {
    last: 5,
    directory: place('new'),
    isBootstrapped: false,
  });
  await t.rejects(recoverUnsafely({ ...plan, directories: [unfounded] }), {
    code: 'FOLDER_DAMAGED',
  });
  t.notOk(fs.existsSync(plan.to));
});
