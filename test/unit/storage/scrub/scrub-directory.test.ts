/** A data directory is checked as a whole: each kind of damage is told with its place. */

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { historyDirectory } from '../../../../src/storage/history/history-directory.js';
import { Environment } from '../../../../src/storage/log/environment.js';
import {
  predecessorCrcOf,
  sealRecord,
  viewOf,
  writeHeader,
} from '../../../../src/storage/log/record.js';
import { segmentDirectory } from '../../../../src/storage/log/segment-files.js';
import { StateStore } from '../../../../src/storage/log/state-store.js';
import {
  checkDirectory,
  FAULTS_REPORTED_MAX,
} from '../../../../src/storage/scrub/directory-check.js';
import { FAULT_ROWS, type ScrubFault } from '../../../../src/storage/scrub/fault.js';
import { listLog } from '../../../../src/storage/scrub/paths.js';
import { snapshotPath } from '../../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile, SnapshotFiles } from '../../../../src/storage/snapshots/snapshot-files.js';
import { encodeBootstrap } from '../../../../src/wire/disk/bootstrap-record.js';
import { makeEntry } from '../../../conformance/log-driver.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { CLUSTER_ID, lockEntry, machineWith } from '../snapshots/snapshot-maker.js';
import {
  bootstrapRecordOf,
  damageEntry,
  flipAt,
  logOf,
  makeFixture,
  openFixture,
  segmentsOf,
  treeOf,
} from './scrub-fixture.js';

const USUAL = { snapshots: [150, 400], last: 620 };

const template = path.join(t.testdir({}), 'usual');
t.before(() => makeFixture(t, { ...USUAL, directory: template }));

/**
 * A copy of the usual directory. Log and history share files, and `cp -a` keeps those hard links.
 */
function copyUsual(t: Test): string {
  const directory = path.join(t.testdir({}), 'data');
  execFileSync('cp', ['-a', template, directory]);
  return directory;
}

/** Demands exactly these faults: kind, index, words. */
function demandFaults(
  t: Test,
  directory: string,
  wanted: readonly (readonly [ScrubFault['kind'], number, RegExp])[],
): readonly ScrubFault[] {
  const { faults } = checkDirectory(directory);
  t.equal(faults.length, wanted.length, JSON.stringify(faults, null, 1));
  for (const [at, [kind, index, words]] of wanted.entries()) {
    matchExactly(t, faults[at], { kind, index, found: words });
  }
  return faults;
}

t.test('a sound directory has no fault, and the state that its entries give', async (t) => {
  const directory = copyUsual(t);
  const before = treeOf(directory);
  const last = new Map<string, unknown>();
  const report = checkDirectory(directory, {
    onProgress: ({ step, done, total }) => last.set(step, [done, total]),
  });
  t.strictSame(last.get('checking the files'), [report.bytes, undefined]);
  t.strictSame(last.get('replaying the log'), [620, 620]);
  t.strictSame(report.faults, []);
  t.strictSame(report.remarks, []);
  t.strictSame(report.snapshots, [150, 400]);
  matchExactly(t, report.log, { last: 620 });
  matchExactly(t, report.history, { first: 1, last: report.log.first - 1 });
  t.equal(report.committedIndex, 619);
  const machine = machineWith(620);
  const { replay } = report;
  matchExactly(t, replay, { from: 400, isCut: false, compared: [150, 400] });
  matchExactly(t, replay?.end, { index: 620, term: 1, revision: 620, digest: machine.digest() });
  matchExactly(t, replay?.committed, { index: 619, digest: machineWith(619).digest() });
  t.equal(report.identity.state?.nodeId, 1);
  t.strictSame(treeOf(directory), before, 'nothing was written');
});

t.test('the state at an index before the end can be asked for', async (t) => {
  const directory = copyUsual(t);
  for (const at of [1, 149, 150, 151, 400, 500]) {
    const { replay } = checkDirectory(directory, { at });
    matchExactly(t, replay?.end, { index: at, digest: machineWith(at).digest() }, `at ${at}`);
    t.equal(replay?.isCut, false);
  }
});

t.test('every flipped bit is reported by segment and index', async (t) => {
  const directory = copyUsual(t);
  const places = [500, 501, 610].map((index) => damageEntry(directory, index));
  const faults = demandFaults(t, directory, [
    ['log', 500, /has a wrong checksum/],
    ['log', 501, /has a wrong checksum/],
    ['log', 610, /has a wrong checksum/],
  ]);
  t.strictSame(
    faults.map(({ file }) => file),
    places,
  );
  const { replay } = checkDirectory(directory);
  matchExactly(
    t,
    replay,
    { isCut: true, end: { index: 499 } },
    'the state goes as far as it can be read',
  );
});

t.test('damage that affects only the audit stream is reported as such', async (t) => {
  const directory = copyUsual(t);
  damageEntry(directory, 60);
  const [fault] = demandFaults(t, directory, [['history', 60, /has a wrong checksum/]]);
  t.match(fault?.file, /\/history\/segment-0000000000000001$/);
  const { replay } = checkDirectory(directory);
  matchExactly(
    t,
    replay,
    { end: { index: 620 }, compared: [400] },
    'it is gone round by the snapshot',
  );
});

t.test('an incomplete snapshot is reported with its chunk', async (t) => {
  const directory = copyUsual(t);
  const place = snapshotPath(directory, 400);
  flipAt(chunkFile(place, 2), 77);
  const [fault] = demandFaults(t, directory, [
    ['snapshot', 400, /chunk-000002 has a wrong checksum/],
    ['snapshot', segmentsOf(logOf(directory))[0]!, /the log begins at \d+, .* snapshot is 0/],
  ]);
  t.equal(fault?.file, chunkFile(place, 2));
  matchExactly(t, checkDirectory(directory).replay?.end, {
    index: 620,
    digest: machineWith(620).digest(),
  });
  fs.truncateSync(chunkFile(place, 1), 10);
  fs.rmSync(chunkFile(place, 0));
  matchExactly(t, checkDirectory(directory).faults, [
    { found: /chunk-000000 is missing/ },
    { found: /chunk-000001 has 10 bytes, wanted \d+/ },
    { found: /chunk-000002 has a wrong checksum/ },
    { found: /the log begins at \d+, the newest whole snapshot is 0/ },
  ]);
  fs.symlinkSync('/proc/self/mem', chunkFile(place, 0));
  t.match(checkDirectory(directory).faults[0]?.found, /cannot be read \(EIO\)/);
  flipAt(path.join(place, 'MANIFEST'), 9);
  matchExactly(t, checkDirectory(directory).faults[0], {
    file: place,
    found: /manifest has a wrong checksum/,
  });
  fs.renameSync(
    snapshotPath(historyDirectory(directory), 150),
    snapshotPath(historyDirectory(directory), 151),
  );
  matchExactly(t, checkDirectory(directory).faults[0], {
    kind: 'history',
    found: /manifest is of index 150/,
  });
});

t.test('missing, emptied and swapped segments are reported', async (t) => {
  const directory = await makeFixture(t, { last: 620 });
  const log = logOf(directory);
  const firsts = segmentsOf(log);
  t.ok(firsts.length >= 5, `${firsts.length} segments`);
  const [, second = 0, third = 0, fourth = 0] = firsts;
  const aside = path.join(directory, 'aside');
  fs.renameSync(segmentDirectory(log, second), aside);
  const missing = new RegExp(`the records ${second} to ${third - 1} are missing before this`);
  demandFaults(t, directory, [['log', second, missing]]);
  fs.mkdirSync(segmentDirectory(log, second));
  const [emptied] = demandFaults(t, directory, [['log', 0, /data.mdb is missing/]]);
  t.equal(emptied?.file, segmentDirectory(log, second));
  fs.rmdirSync(segmentDirectory(log, second));
  fs.renameSync(segmentDirectory(log, third), segmentDirectory(log, second));
  fs.renameSync(aside, segmentDirectory(log, third));
  const { faults } = checkDirectory(directory);
  matchExactly(t, faults[0], {
    file: segmentDirectory(log, second),
    found: /records \d+ to \d+ are missing/,
  });
  matchExactly(t, faults[1], {
    file: segmentDirectory(log, third),
    index: fourth,
    found: /its name says/,
  });
  matchExactly(t, faults[2], { index: second, found: /is out of place, wanted \d+/ });
});

t.test('a truncated file is reported, and later files are still read', async (t) => {
  const directory = await makeFixture(t, { last: 620 });
  damageEntry(directory, 600);
  const log = logOf(directory);
  const second = segmentsOf(log)[1]!;
  const file = path.join(segmentDirectory(log, second), 'data.mdb');
  fs.truncateSync(file, 6_000);
  demandFaults(t, directory, [
    ['log', 0, /data.mdb has 6000 bytes, wanted \d+/],
    ['log', 600, /wrong checksum/],
  ]);
});

t.test('a segment of another log does not follow, though its checksums are right', async (t) => {
  const parent = t.testdir({});
  const one = await makeFixture(t, { last: 400, directory: path.join(parent, 'one') });
  const other = await openFixture(t, { directory: path.join(parent, 'other') });
  for (let index = 1; index <= 400; index += 1) {
    await other.driver.append({ entries: [lockEntry(index)], commitIndex: 0 });
  }
  await other.log.close();
  const second = segmentsOf(logOf(one))[1]!;
  const from = segmentDirectory(logOf(other.directory), second);
  const to = segmentDirectory(logOf(one), second);
  t.ok(fs.existsSync(from), 'both roll at the same index');
  fs.cpSync(from, to, { recursive: true, force: true });
  const third = segmentsOf(logOf(one))[2]!;
  demandFaults(t, one, [
    ['log', second, /does not follow the record before it/],
    ['log', third, /does not follow the record before it/],
  ]);
});

t.test('a falling term, and a term that the node never had, are reported', async (t) => {
  const { directory, log, driver, append } = await openFixture(t, {});
  await append(3);
  await driver.append({ entries: [lockEntry(4, 3)], commitIndex: 3 });
  await driver.append({ entries: [lockEntry(5, 3)], commitIndex: 3 });
  await log.close();
  // The log writer refuses a falling term, so the last record is rewritten in place.
  const segment = Environment.open(listLog(directory).at(-1)!.directory);
  const record = segment.get(5)!.slice();
  writeHeader(viewOf(record), 0, 2, 3, lockEntry(5, 2).kind);
  sealRecord(record, predecessorCrcOf(record));
  segment.commit(() => segment.put(5, record));
  segment.close();
  demandFaults(t, directory, [
    ['log', 5, /has term 2 after 3/],
    ['identity', 5, /the last entry has term 3, the node has been in term 1/],
  ]);
});

t.test('a directory of another disk or a snapshot of another cluster is reported', async (t) => {
  const directory = copyUsual(t);
  const store = StateStore.open(directory, 1, true);
  store.saveBootstrapRecord(encodeBootstrap(bootstrapRecordOf(new Uint8Array(16).fill(9))));
  store.close();
  demandFaults(t, directory, [
    ['identity', 0, /the disk id is .*, the members know node 1 by 0909/],
  ]);
  const again = StateStore.open(directory, 1, true);
  const other = bootstrapRecordOf(again.current.diskId, new Uint8Array(16).fill(8));
  again.saveBootstrapRecord(encodeBootstrap(other));
  again.close();
  const { faults } = checkDirectory(directory);
  matchExactly(t, faults[0], { kind: 'history', index: 150, found: /it is of cluster 0707/ });
  matchExactly(t, faults[1], { kind: 'snapshot', index: 400, found: /it is of cluster 0707/ });
  const last = StateStore.open(directory, 1, true);
  last.saveBootstrapRecord(Uint8Array.of(1, 2, 3));
  last.close();
  matchExactly(t, checkDirectory(directory).faults[0], {
    kind: 'identity',
    found: /the bootstrap record/,
  });
  const stranger = bootstrapRecordOf(new Uint8Array(16).fill(9));
  const members = stranger.members.slice(1);
  const lone = StateStore.open(directory, 1, true);
  lone.saveBootstrapRecord(encodeBootstrap({ ...stranger, members }));
  lone.close();
  t.match(checkDirectory(directory).faults[0]?.found, /node 1 is not a member/);
});

t.test('a damaged or missing state record is reported', async (t) => {
  const directory = await makeFixture(t, { last: 30 });
  const file = path.join(directory, 'state', 'data.mdb');
  const bytes = fs.readFileSync(file);
  // Every stored version of the record: the cluster id is in it.
  const id = Buffer.from(CLUSTER_ID);
  let hits = 0;
  for (let at = bytes.indexOf(id); at >= 0; at = bytes.indexOf(id, at + 1)) {
    flipAt(file, at);
    hits += 1;
  }
  t.ok(hits > 0);
  demandFaults(t, directory, [['identity', 0, /the record has a wrong checksum/]]);
  fs.truncateSync(file, 5_000);
  demandFaults(t, directory, [['identity', 0, /data.mdb has 5000 bytes/]]);
  fs.rmSync(path.join(directory, 'state'), { recursive: true });
  demandFaults(t, directory, [['identity', 0, /data.mdb is missing/]]);
  fs.rmSync(logOf(directory), { recursive: true });
  matchExactly(t, checkDirectory(directory), { faults: [], remarks: [/is empty/] });
});

t.test('a log that is missing or starts after the snapshot is reported', async (t) => {
  const directory = await makeFixture(t, { ...USUAL, keepsHistory: false });
  const first = segmentsOf(logOf(directory))[0]!;
  const snapshot = snapshotPath(directory, 400);
  fs.renameSync(snapshot, path.join(directory, 'aside'));
  demandFaults(t, directory, [
    ['snapshot', first, new RegExp(`the log begins at ${first}, .* snapshot is 0`)],
  ]);
  t.equal(checkDirectory(directory).replay, null, 'there is nothing to begin with');
  fs.renameSync(path.join(directory, 'aside'), snapshot);
  fs.rmSync(logOf(directory), { recursive: true });
  demandFaults(t, directory, [['log', 0, /no segment is there/]]);
});

t.test('a log that a snapshot has superseded is only a remark, as at startup', async (t) => {
  const directory = await makeFixture(t, { ...USUAL, keepsHistory: false, tail: 250 });
  const log = logOf(directory);
  const [first = 0, second = 0, third = 0] = segmentsOf(log);
  t.ok(third > 0 && third <= 401, `the third begins at ${third}`);
  fs.rmSync(segmentDirectory(log, second), { recursive: true });
  const report = checkDirectory(directory);
  t.strictSame(report.faults, []);
  matchExactly(t, report.remarks, [/is superseded by a snapshot: the next start drops it/]);
  t.equal(report.log.first, third);
  t.not(first, third);
});

t.test('history that does not reach the log is reported', async (t) => {
  const directory = copyUsual(t);
  const history = historyDirectory(directory);
  const newest = segmentsOf(history).at(-1)!;
  fs.rmSync(segmentDirectory(history, newest), { recursive: true });
  const { faults } = checkDirectory(directory);
  matchExactly(t, faults, [
    { kind: 'history', index: newest, found: /history ends at \d+, the log begins/ },
  ]);
});

t.test('an intact snapshot of a different state is detected by its digest', async (t) => {
  const directory = copyUsual(t);
  const machine = machineWith(399);
  const files = new SnapshotFiles(snapshotPath(directory, 400));
  machine.writeSnapshot(5_000, (chunk) => files.add(chunk));
  const { revision } = machine;
  const state = { clusterId: CLUSTER_ID, index: 400, term: 1, stampMs: 1_400, revision };
  files.finish({ ...state, digest: machine.digest() });
  const [, second] = demandFaults(t, directory, [
    ['state', 400, /the log gives digest .*, the snapshot has/],
    ['state', 400, /the snapshot is of index 399/],
  ]);
  t.equal(second?.file, snapshotPath(directory, 400));
});

t.test('an intact entry that cannot be applied is reported', async (t) => {
  const { directory, log, driver, append } = await openFixture(t, {});
  await append(20);
  await driver.append({ entries: [makeEntry(21, 1)], commitIndex: 20 });
  await log.close();
  demandFaults(t, directory, [['state', 21, /is intact but cannot be applied: /]]);
  t.equal(checkDirectory(directory).replay, null);
  matchExactly(t, checkDirectory(directory, { at: 20 }).replay?.end, {
    digest: machineWith(20).digest(),
  });
});

t.test('a node that was never bootstrapped is a remark', async (t) => {
  const directory = await makeFixture(t, { isBootstrapped: false });
  const report = checkDirectory(directory);
  matchExactly(t, report, { faults: [], remarks: [/never bootstrapped/], replay: null });
});

t.test('a directory with very many faults is reported with their count', async (t) => {
  const directory = await makeFixture(t, { last: 110 });
  for (let index = 1; index <= 80; index += 1) damageEntry(directory, index);
  const report = checkDirectory(directory);
  t.equal(report.faults.length, FAULTS_REPORTED_MAX);
  t.equal(report.faultsLeftOut, 80 - FAULTS_REPORTED_MAX);
});

t.test('each kind of fault says what it means and what to do', async (t) => {
  for (const row of Object.values(FAULT_ROWS)) {
    t.ok(row.means.length > 20 && row.remedy.length > 20, row.means);
  }
});
