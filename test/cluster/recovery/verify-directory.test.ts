/**
 * `verify --folder` and `repair` on directories that the product's own code has written and left.
 */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { adoptSnapshot } from '../../../src/ops/recovery/repair.js';
import { restoreStart } from '../../../src/server/disk/start-state.js';
import { historyDirectory } from '../../../src/storage/history/history-directory.js';
import { openLog } from '../../../src/storage/log/log.js';
import { incomingPath, snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile, readManifest } from '../../../src/storage/snapshots/snapshot-files.js';
import type { SnapshotManifest } from '../../../src/wire/disk/snapshot-manifest.js';
import { matchExactly } from '../../repo/match-exactly.js';
import {
  damageEntry,
  flipAt,
  makeFixture,
  openFixture,
  treeOf,
} from '../../unit/storage/scrub/scrub-fixture.js';
import { machineWith } from '../../unit/storage/snapshots/snapshot-maker.js';
import { runInProcess } from '../harness/cli-in-process.js';

const run = (...words: string[]) => runInProcess(words);

const USUAL = { snapshots: [150, 400], last: 620 };
/** Nobody listens there. */
const NOBODY = ['--endpoints', '127.0.0.1:1', '--timeout', '300ms'];

t.test('a sound directory is told with its state, and the status is 0', async (t) => {
  const directory = await makeFixture(t, USUAL);
  const before = treeOf(directory);
  const words = await run('verify', '--folder', directory);
  t.equal(words.status, 0, words.err);
  const digest = machineWith(620).digest();
  t.match(words.out, /^node {7}1, in term 1, disk [0-9a-f]{32}$/m);
  t.match(
    words.out,
    new RegExp(`^state {6}index 620, term 1, revision 620, digest ${digest}$`, 'm'),
  );
  t.match(words.out, /known to be committed here: up to 619/);
  t.match(words.out, /match a replay of the log: 150, 400/);
  t.match(words.out, /\nno fault\n$/);
  const json = await run('verify', '--data', directory, '--json', '--at', '400');
  t.equal(json.status, 0);
  matchExactly(t, JSON.parse(json.out), {
    sound: true,
    node_id: 1,
    cluster_id: '07'.repeat(16),
    history: { first: 1 },
    snapshots: [150, 400],
    state: { index: 400, term: 1, digest: machineWith(400).digest() },
  });
  t.strictSame(JSON.parse(json.out).faults, []);
  t.strictSame(treeOf(directory), before, 'nothing was written');
});

t.test('a fault is told with file, index, meaning and remedy, and the status is 74', async (t) => {
  const directory = await makeFixture(t, USUAL);
  const file = damageEntry(directory, 500);
  const words = await run('verify', '--folder', directory);
  t.equal(words.status, 74);
  t.ok(words.out.includes(`log: ${file}: index 500: the record has a wrong checksum\n`), words.out);
  t.match(words.out, / {2}means: .* its next start is refused\n {2}do: .*runbooks\.md/);
  t.match(words.out, /entries after it, up to 620, cannot be applied/);
  t.match(words.out, /\n1 fault\n$/);
  const json = JSON.parse((await run('verify', '--folder', directory, '--json')).out);
  matchExactly(t, json, { sound: false, cut: true, faults: [{ kind: 'log', file, index: 500 }] });
  t.match(json.faults[0].remedy, /another node/);
});

t.test('a directory that is open, and one that is none, are refused', async (t) => {
  const { directory, log } = await openFixture(t, { last: 20 });
  for (const command of ['verify', 'repair']) {
    const held = await run(command, '--folder', directory);
    t.equal(held.status, 78);
    t.match(held.err, /FOLDER_IN_USE: Stop process \d+ first/);
    const none = await run(command, '--folder', path.join(directory, 'nothing'), '--json');
    t.equal(none.status, 64);
    matchExactly(t, JSON.parse(none.err), {
      error: { code: 'USAGE', message: /is not a node’s data directory/ },
    });
  }
  await log.close();
  t.equal((await run('verify', '--folder', directory)).status, 0);
});

t.test('options that do not go together are refused', async (t) => {
  for (const words of [
    ['verify', '--folder', 'x', '--scrub'],
    ['verify', '--folder', 'x', '--every-node'],
    ['verify', '--at', '7'],
    ['verify', '--http', 'nowhere', ...NOBODY],
    ['repair'],
  ]) {
    const { status, err } = await run(...words);
    t.equal(status, 64, `${words.join(' ')}: ${err}`);
  }
});

t.test('a cluster of which no node answers is not verified', async (t) => {
  const { status, err } = await run('verify', ...NOBODY);
  t.equal(status, 69);
  t.match(err, /NO_QUORUM/);
});

t.test('damage in the history alone is set aside by repair, without asking anybody', async (t) => {
  const directory = await makeFixture(t, USUAL);
  damageEntry(directory, 60);
  const { status, out } = await run('repair', '--folder', directory, ...NOBODY);
  t.equal(status, 0);
  t.match(out, /audit stream of this node begins with its newest snapshot/);
  t.notOk(fs.existsSync(historyDirectory(directory)));
  t.ok(fs.existsSync(path.join(directory, 'damaged-1', 'history')), 'nothing is deleted');
  t.equal((await run('verify', '--folder', directory)).status, 0);
  t.match((await run('repair', '--folder', directory)).out, /nothing to repair/);
});

t.test('a directory that does not know its vote is refused by repair', async (t) => {
  const directory = await makeFixture(t, { last: 30 });
  fs.truncateSync(path.join(directory, 'state', 'data.mdb'), 5_000);
  const { status, err } = await run('repair', '--folder', directory, ...NOBODY);
  t.equal(status, 74);
  t.match(err, /BEYOND_REPAIR: Leave the node of .* stopped/);
});

t.test('without a leader nothing is repaired and nothing changed', async (t) => {
  const directory = await makeFixture(t, USUAL);
  damageEntry(directory, 500);
  const before = treeOf(directory);
  const { status, err } = await run('repair', '--folder', directory, ...NOBODY);
  t.equal(status, 69, err);
  t.strictSame(
    treeOf(directory).filter((line) => !line.startsWith('LOCK ')),
    before,
  );
});

/** Opens the directory as a node does at its start. */
async function start(directory: string) {
  const { log, state, snapshot } = await openLog({
    directory,
    nodeId: 1,
    onFatal: (reason) => t.fail(reason),
  });
  const { firstIndex, hardState } = state;
  const from = { dataDirectory: directory, snapshot, firstIndex, hashSeeds: new Uint32Array(2) };
  try {
    const restored = restoreStart(from, { info: () => undefined });
    return { index: restored?.index, digest: restored?.machine.digest(), firstIndex, hardState };
  } finally {
    await log.close();
  }
}

t.test('an adopted snapshot is what the node starts from, at each point of a crash', async (t) => {
  const parent = t.testdir({});
  const other = await makeFixture(t, {
    snapshots: [300, 700],
    last: 710,
    directory: path.join(parent, 'other'),
  });
  const damaged = await makeFixture(t, { ...USUAL, directory: path.join(parent, 'damaged') });
  damageEntry(damaged, 500);
  flipAt(chunkFile(snapshotPath(damaged, 400), 0), 50);
  const manifest = readManifest(snapshotPath(other, 700)) as SnapshotManifest;
  const wanted = { index: 700, firstIndex: 701, digest: machineWith(700).digest() };
  let refused = 0;
  for (let point = 0, isThrough = false; !isThrough; point += 1) {
    const directory = path.join(parent, `try-${point}`);
    fs.cpSync(damaged, directory, { recursive: true });
    const incoming = incomingPath(directory, 700);
    fs.cpSync(snapshotPath(other, 700), incoming, { recursive: true });
    isThrough = crashAt(point, () => adoptSnapshot(directory, manifest));
    try {
      t.match(await start(directory), wanted);
    } catch (error) {
      // Refused, or the new state: never one in between.
      if ((error as { code?: string }).code !== 'LOG_CORRUPT' || isThrough) throw error;
      refused += 1;
      fs.rmSync(incoming, { recursive: true, force: true });
      fs.cpSync(snapshotPath(other, 700), incoming, { recursive: true });
      adoptSnapshot(directory, manifest);
    }
    matchExactly(
      t,
      await start(directory),
      { ...wanted, hardState: { term: 1, votedFor: 1 } },
      `${point}`,
    );
  }
  t.ok(refused > 8, `${refused} points`);
});

const CALLS = ['mkdirSync', 'renameSync', 'fsyncSync', 'rmSync', 'openSync'] as const;

/** Runs `work`; so many calls of the file system pass, then each throws. False: it was cut off. */
function crashAt(after: number, work: () => void): boolean {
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
    work();
    return true;
  } catch (error) {
    if ((error as Error).message !== 'crashed') throw error;
    return false;
  } finally {
    Object.assign(fs, Object.fromEntries(saved));
  }
}
