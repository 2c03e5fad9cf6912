/**
 * Death at every chunk boundary of a snapshot that is being made: of the process by SIGKILL, of the
 * worker's thread alone. What stood before stands afterwards.
 */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { listSnapshots, snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { readManifest } from '../../../src/storage/snapshots/snapshot-files.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { beginSnapshot, NO_LOG_TAIL, replaceSnapshot } from '../harness/compact.js';
import { EntryDriver } from '../harness/entry-driver.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { buildNodeImage } from '../harness/node-image.js';
import { waitFor } from '../harness/wait-for.js';
import { noteMeasurement } from './measurements.js';
import { acquireOperation, type Grant, grantIn } from './operations.js';
import { isFull, sized } from './size.js';

const TTL_MS = 3_600_000;
const NODES = 3;
const LEASES = sized(60, 120);

/**
 * The worker looks into a file before each chunk, before the manifest and behind it: `die 3` ends
 * its thread when three chunks are on disk, `hang 3` stops it there until its process is killed.
 */
const CRASH_POINT = `import fs from 'node:fs';
import path from 'node:path';

function crashAt(boundary: number | string): void {
  const file = process.env['HOLDFAST_CRASH_POINT'] ?? '';
  if (!fs.existsSync(file)) return;
  const [word, at] = fs.readFileSync(file, 'utf8').trim().split(' ');
  if (at !== String(boundary)) return;
  fs.renameSync(file, file + '.reached');
  if (word === 'die') process.exit(9);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}`;

const program = buildNodeImage(t, 'killed-compaction', [
  {
    file: 'limits.ts',
    find: 'export const SNAPSHOT_CHUNK_BYTES = 1 << 20;',
    replace: 'export const SNAPSHOT_CHUNK_BYTES = 1 << 11;',
  },
  {
    file: 'replica/snapshot/compaction.ts',
    find: 'compaction.isHeavyLoad &&',
    replace: "process.env['HOLDFAST_SOURCE'] === 'memory' &&",
  },
  { file: 'workers/compaction.ts', find: "import path from 'node:path';", replace: CRASH_POINT },
  {
    file: 'workers/compaction.ts',
    find: '(chunk) => draft.add(chunk));',
    replace: `(chunk) => {
    crashAt(draft.chunks.length);
    draft.add(chunk);
  });
  crashAt('last');`,
  },
  {
    file: 'workers/compaction.ts',
    find: '    draft.add(chunk);\n  });\n  const machine = restorer.finish();',
    replace: `    crashAt(draft.chunks.length);
    draft.add(chunk);
  });
  crashAt('last');
  const machine = restorer.finish();`,
  },
  {
    file: 'workers/compaction.ts',
    find: '  return {\n    manifest,',
    replace: "  crashAt('whole');\n  return {\n    manifest,",
  },
]);

/** What a node that starts makes its snapshots from. */
let source: 'log' | 'memory' = 'log';
/** The only node that makes snapshots, and only when the test asks for one. */
const victim = NODES;
const crashFiles = new Map<number, string>();
const cluster = await Cluster.start({
  test: t,
  nodes: NODES,
  settings: { resultRetentionMs: TTL_MS },
  nodeProgram: () => program,
  nodeArguments: () => NO_LOG_TAIL,
  prepareDirectory: (nodeId, directory) => crashFiles.set(nodeId, path.join(directory, 'crashAt')),
  nodeEnvironment: (nodeId) => ({
    HOLDFAST_CRASH_POINT: crashFiles.get(nodeId) ?? '',
    HOLDFAST_SOURCE: source,
  }),
});
await runInProcess(['transfer', '1'], cluster.endpointList);
const grants: Grant[] = [];
const caller = new LeaderCaller(cluster);
const acquires = Array.from({ length: LEASES }, (_, at) =>
  acquireOperation(`r-${at}`, `lock/${at}`, TTL_MS),
);
grants.push(...(await caller.callAll(acquires)).map(grantIn));
const driver = await EntryDriver.open(cluster, 'entries');
const directory = cluster.dataDirectory(victim);
const crashFile = crashFiles.get(victim) ?? '';

async function counterOf(name: string): Promise<number> {
  return (await cluster.status(victim)).counters[name] ?? -1;
}

/** Has the victim make another snapshot. Resolves with its index. */
async function makeSnapshot(): Promise<number> {
  await driver.give(1);
  return replaceSnapshot(cluster, victim);
}

/** Has the victim begin a snapshot, and waits until the worker has come to the boundary. */
async function reach(word: 'die' | 'hang', boundary: number | string): Promise<void> {
  fs.rmSync(`${crashFile}.reached`, { force: true });
  fs.writeFileSync(crashFile, `${word} ${boundary}\n`);
  await driver.give(1);
  await beginSnapshot(cluster, victim);
  await waitFor(`${word} ${boundary}`, () => fs.existsSync(`${crashFile}.reached`), 60_000);
}

/** The directory of the draft that is on the victim's disk. */
function draftDirectory(): string {
  const parent = path.join(directory, 'snapshots');
  const draft = fs.readdirSync(parent).find((name) => name.startsWith('draft-'));
  if (draft === undefined) throw new Error(`no draft in ${parent}`);
  return path.join(parent, draft);
}

/** Chunks of that draft, and whether it has a manifest. */
function draftOnDisk(): { chunks: number; hasManifest: boolean } {
  const files = fs.readdirSync(draftDirectory());
  const chunks = files.filter((name) => name.startsWith('chunk-')).length;
  return { chunks, hasManifest: files.includes('MANIFEST') };
}

async function demandSameGrants(t: Test): Promise<void> {
  const again = (await caller.callAll(acquires)).map(grantIn);
  t.strictSame(again, grants, 'every lease and token is what it was');
}

const stands = await makeSnapshot();
const manifest = readManifest(snapshotPath(directory, stands));
if (typeof manifest === 'string') throw new Error(manifest);
const chunkCount = manifest.chunks.length;
const all: (number | string)[] = [...Array(chunkCount).keys(), 'last', 'whole'];
const some = [0, 'whole'];

async function killAt(t: Test, boundaries: readonly (number | string)[]): Promise<void> {
  for (const boundary of boundaries) {
    await reach('hang', boundary);
    const index = await counterOf('snapshot_index');
    const draft = draftOnDisk();
    const chunks = typeof boundary === 'number' ? boundary : chunkCount;
    t.same(draft, { chunks, hasManifest: boundary === 'whole' }, `boundary ${boundary}`);
    await cluster.kill(victim);
    const left = draftDirectory();
    const said = cluster.output(victim).length;
    t.strictSame(listSnapshots(directory), [index], 'the one before stands');
    await cluster.restart(victim);
    const restored = /"index":(\d+)[^\n]*"restored a snapshot"/.exec(
      cluster.output(victim).slice(said),
    );
    t.equal(Number(restored?.[1]), index, 'it is what the node started from');
    const statuses = await cluster.settled(60_000);
    t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'the digest is the others’');
    t.notOk(fs.existsSync(left), 'nothing is left of the draft');
    t.ok((await makeSnapshot()) > index, 'the next one can be made');
    t.match(cluster.output(victim).slice(said), `"from":"${source}"`);
  }
  noteMeasurement(t, `nodes killed at chunk boundaries, writing from ${source}`, boundaries.length);
  await demandSameGrants(t);
}

t.test('a node killed at a chunk boundary starts from the snapshot before', async (t) => {
  t.ok(chunkCount >= 5, `${chunkCount} chunks`);
  await killAt(t, isFull ? all : some);
});

t.test('a worker that dies alone costs its draft, and the node serves on', async (t) => {
  const boundaries = isFull ? all : ['last'];
  const said = cluster.output(victim).length;
  for (const boundary of boundaries) {
    const failed = await counterOf('snapshots_failed');
    await reach('die', boundary);
    const index = await counterOf('snapshot_index');
    const base = await counterOf('log_base_index');
    await waitFor('the node to notice', async () => (await counterOf('snapshots_failed')) > failed);
    t.equal(
      await counterOf('snapshot_index'),
      index,
      `boundary ${boundary}: the one before counts`,
    );
    t.equal(await counterOf('log_base_index'), base, 'the log is kept');
    t.strictSame(listSnapshots(directory), [index], 'and so is the snapshot');
    t.ok((await makeSnapshot()) > index, 'the next one can be made');
  }
  noteMeasurement(t, 'worker threads ended at chunk boundaries', boundaries.length);
  const lines = cluster.output(victim).slice(said).split('\n');
  const told = lines.filter((line) => line.includes('a snapshot could not be made'));
  t.equal(told.length, boundaries.length, 'each was told');
  t.match(told[0], /"level":"error".*worker exited with code: 9/);
  await cluster.settled(60_000);
  await cluster.kill(victim);
  await cluster.restart(victim);
  await cluster.settled(60_000);
  await demandSameGrants(t);
});

t.test('a node killed as it writes a copy of its memory starts from the one before', async (t) => {
  source = 'memory';
  await cluster.restart(victim);
  await cluster.settled(60_000);
  await killAt(t, isFull ? all : [Math.floor(chunkCount / 2)]);
  driver.close();
  caller.close();
});
