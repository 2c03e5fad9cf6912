/** Snapshots on disk: one counts when it is whole, at every point where a crash may leave it. */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { restoreNow } from '../../../../src/storage/snapshots/restore.js';
import {
  draftPath,
  incomingPath,
  listSnapshots,
  openSnapshots,
  publishSnapshot,
  removeOlder,
  removeSnapshot,
  snapshotPath,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import {
  chunkFile,
  findChunkDamage,
  readManifest,
  SnapshotFiles,
} from '../../../../src/storage/snapshots/snapshot-files.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { CLUSTER_ID, machineWith } from './snapshot-maker.js';

/** Writes the snapshot of a machine at `index`, in chunks of about a hundred bytes. */
function makeDraft(directory: string, index: number): SnapshotFiles {
  const machine = machineWith(index);
  const files = new SnapshotFiles(draftPath(directory, index));
  machine.writeSnapshot(100, (chunk) => files.add(chunk));
  const { now: stampMs, revision } = machine;
  const state = { clusterId: CLUSTER_ID, index, term: 1, stampMs, revision };
  files.finish({ ...state, digest: machine.digest() });
  return files;
}

function makeSnapshot(directory: string, index: number): void {
  publishSnapshot(directory, makeDraft(directory, index).directory, index);
}

function openIn(directory: string) {
  const notes: string[] = [];
  const manifest = openSnapshots(directory, (text) => notes.push(text));
  return { index: manifest?.index ?? 0, manifest, notes };
}

t.test('a published snapshot is found, and restores the same state', async (t) => {
  const directory = t.testdir({});
  t.equal(openIn(directory).index, 0, 'none yet');
  makeSnapshot(directory, 5);
  makeSnapshot(directory, 9);
  const { manifest, notes } = openIn(directory);
  t.strictSame(notes, []);
  t.equal(manifest?.index, 9);
  const restored = restoreNow(snapshotPath(directory, 9), manifest!, Uint32Array.of(3, 4));
  if (typeof restored === 'string') throw new Error(restored);
  t.equal(restored.digest(), machineWith(9).digest());
  t.equal(restored.appliedIndex, 9);
  removeOlder(directory, 9);
  t.strictSame(listSnapshots(directory), [9]);
});

t.test('a restart deletes a draft, but keeps what was fetched', async (t) => {
  const directory = t.testdir({});
  makeSnapshot(directory, 5);
  makeDraft(directory, 9);
  fs.mkdirSync(incomingPath(directory, 7));
  t.equal(openIn(directory).index, 5);
  t.notOk(fs.existsSync(draftPath(directory, 9)));
  t.ok(fs.existsSync(incomingPath(directory, 7)));
});

t.test('a half-deleted snapshot is ignored', async (t) => {
  const directory = t.testdir({});
  makeSnapshot(directory, 5);
  makeSnapshot(directory, 9);
  fs.rmSync(path.join(snapshotPath(directory, 9), 'MANIFEST'));
  t.equal(openIn(directory).index, 5);
  t.notOk(fs.existsSync(snapshotPath(directory, 9)));
  removeSnapshot(snapshotPath(directory, 5));
  t.equal(openIn(directory).index, 0);
});

t.test(
  'each chunk that is missing, cut or flipped is named, and the older one is used',
  async (t) => {
    const directory = t.testdir({});
    makeSnapshot(directory, 5);
    makeSnapshot(directory, 9);
    const place = snapshotPath(directory, 9);
    const manifest = readManifest(place);
    if (typeof manifest === 'string') throw new Error(manifest);
    t.ok(manifest.chunks.length > 5);
    for (let position = 0; position < manifest.chunks.length; position += 1) {
      const file = chunkFile(place, position);
      const name = path.basename(file);
      const whole = fs.readFileSync(file);
      for (const [bytes, words] of [
        [whole.subarray(1), 'bytes, wanted'],
        [Buffer.from(whole).fill(whole[3]! ^ 1, 3, 4), 'wrong checksum'],
      ] as const) {
        fs.writeFileSync(file, bytes);
        t.match(findChunkDamage(place, manifest), new RegExp(`${name}.*${words}`));
      }
      fs.rmSync(file);
      const { index, notes } = openIn(directory);
      t.equal(index, 5);
      matchExactly(t, notes, [new RegExp(`${name} is missing`)]);
      fs.writeFileSync(file, whole);
    }
    t.equal(openIn(directory).index, 9, 'whole again');
  },
);

t.test('a manifest that is cut or flipped is refused', async (t) => {
  const directory = t.testdir({});
  makeSnapshot(directory, 9);
  const file = path.join(snapshotPath(directory, 9), 'MANIFEST');
  const whole = fs.readFileSync(file);
  for (const bytes of [whole.subarray(0, 3), whole.subarray(0, -1), Buffer.alloc(0)]) {
    fs.writeFileSync(file, bytes);
    matchExactly(t, openIn(directory), { index: 0, notes: [/manifest/] });
  }
  for (let at = 0; at < whole.length; at += 1) {
    const flipped = Buffer.from(whole);
    flipped[at]! ^= 4;
    fs.writeFileSync(file, flipped);
    matchExactly(
      t,
      openIn(directory),
      { index: 0, notes: [/manifest has a wrong checksum/] },
      `byte ${at}`,
    );
  }
});

t.test('rows that are whole but not those of the manifest are refused by the digest', async (t) => {
  const directory = t.testdir({});
  makeSnapshot(directory, 9);
  const manifest = openIn(directory).manifest!;
  const place = snapshotPath(directory, 9);
  const digest = '0'.repeat(32);
  t.match(restoreNow(place, { ...manifest, digest }, new Uint32Array(2)), /digest .*, wanted 0+/);
  t.match(restoreNow(place, { ...manifest, index: 8 }, new Uint32Array(2)), /is of index 9/);
});

t.test('of two snapshots at one index, an intact one stays and a damaged one goes', async (t) => {
  const directory = t.testdir({});
  makeSnapshot(directory, 5);
  const chunk = chunkFile(snapshotPath(directory, 5), 0);
  const before = fs.statSync(chunk).ino;
  makeSnapshot(directory, 5);
  t.equal(fs.statSync(chunk).ino, before, 'the one that stood');
  t.notOk(fs.existsSync(draftPath(directory, 5)));
  fs.writeFileSync(chunk, fs.readFileSync(chunk).reverse());
  t.equal(openIn(directory).index, 0, 'the damaged one does not count');
  makeSnapshot(directory, 5);
  t.equal(openIn(directory).index, 5);
});
