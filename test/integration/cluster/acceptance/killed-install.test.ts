/** A node that missed more than the log has, and is killed ten times on its way back. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { ErrorCode } from '../../../../src/schema/errors.js';
import {
  listSnapshots,
  snapshotPath,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile, readManifest } from '../../../../src/storage/snapshots/snapshot-files.js';
import type { Reply } from '../../../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import { Namespaces } from '../../../chaos/namespaces.js';
import { noteMeasurement } from '../../../cluster/acceptance/measurements.js';
import { acquireOperation, type Grant, grantIn } from '../../../cluster/acceptance/operations.js';
import { isFull, sized } from '../../../cluster/acceptance/size.js';
import { runInProcess } from '../../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../../cluster/harness/cluster.js';
import { EntryDriver } from '../../../cluster/harness/entry-driver.js';
import { LeaderCaller } from '../../../cluster/harness/leader-caller.js';
import { buildNodeImage } from '../../../cluster/harness/node-image.js';
import { Hopeless, waitFor } from '../../../cluster/harness/wait-for.js';
import { compiledFile } from '../../../repo/paths.js';
import { Shim } from '../../../shim/fsync-shim.js';

const TTL_MS = 3_600_000;
const NODES = sized(3, 5);
const AWAY = NODES;
/** Entries that it misses. */
const MISSED = sized(200, 200_000);
const SNAPSHOT_ENTRIES = 50_000;
const TAIL_ENTRIES = sized(0, 1_000);
/** With a KiB of metadata each: a chunk holds about 800 of them, or 12 in the quick size. */
const LEASES = sized(150, 30_000);
const ASKED_AT_ONCE = 500;
/** Grants asked for again at the end. */
const SAMPLE = sized(100, 500);
const CHUNK_KILLS = 6;
const KILL_MS_MAX = 60_000;
const METADATA = new Uint8Array(1_024).fill(0x6d);

const WORDS = [
  '--snapshot-entries',
  String(SNAPSHOT_ENTRIES),
  '--log-tail-entries',
  String(TAIL_ENTRIES),
];
const SMALL_CHUNKS = {
  file: 'limits.ts',
  find: 'export const SNAPSHOT_CHUNK_BYTES = 1 << 20;',
  replace: 'export const SNAPSHOT_CHUNK_BYTES = 1 << 14;',
};
const program = isFull
  ? compiledFile('src/cli/main.ts')
  : buildNodeImage(t, 'killed-install', [SMALL_CHUNKS]);
const shims = new Map<number, Shim>();
const NODE_IDS = Array.from({ length: NODES }, (_, at) => at + 1);
const OTHERS = NODE_IDS.filter((nodeId) => nodeId !== AWAY);
/** A network for each node, or why there is none. */
const network = isFull ? Namespaces.open(NODE_IDS) : 'the small size';
if (typeof network !== 'string') t.teardown(() => network.close());
const cluster = await Cluster.start({
  test: t,
  nodes: NODES,
  settings: { resultRetentionMs: TTL_MS },
  nodeArguments: () => WORDS,
  nodeProgram: () => program,
  prepareDirectory: (nodeId, directory) => {
    if (nodeId === AWAY) shims.set(nodeId, new Shim(directory));
  },
  nodeEnvironment: (nodeId) => shims.get(nodeId)?.environment ?? {},
  ...(typeof network !== 'string' && {
    nodeHost: (nodeId: number) => network.host(nodeId),
    nodePrefix: (nodeId: number) => network.prefix(nodeId),
  }),
});
const grants = new Map<string, Grant>();

function fillOperation(name: string): PackValue[] {
  return [...acquireOperation(name, name, TTL_MS), null, null, null, null, null, METADATA];
}

/** Acquires locks with metadata and keeps what was granted. */
async function fill(): Promise<void> {
  const caller = new LeaderCaller(cluster);
  const ask = async (name: string): Promise<void> => {
    grants.set(name, grantIn(await caller.call(fillOperation(name))));
  };
  for (let from = 0; from < LEASES; from += ASKED_AT_ONCE) {
    const count = Math.min(ASKED_AT_ONCE, LEASES - from);
    await Promise.all(Array.from({ length: count }, (_, at) => ask(`fill/${from + at}`)));
  }
  caller.close();
}

async function makeLead(nodeId: number): Promise<void> {
  const words = ['transfer', String(nodeId), '--endpoints', cluster.endpointList];
  const { status, err } = await runInProcess(words);
  if (status !== 0) throw new Error(`transfer ended with ${status}: ${err}`);
}

/**
 * Cuts every link of the node, which runs on; else kills it. One that is only suspended finds so
 * many entries in its sockets that it may need no snapshot. Resolves with the way back.
 */
async function isolate(t: Test): Promise<() => void> {
  if (typeof network === 'string') {
    noteMeasurement(t, 'isolated by', `SIGKILL (${network})`);
    await cluster.kill(AWAY);
    return () => cluster.launchOnly(AWAY);
  }
  noteMeasurement(t, 'isolated by', 'cut links');
  for (const other of OTHERS) {
    network.cut(AWAY, other);
    network.cut(other, AWAY);
  }
  return () => network.heal();
}

/** Has the others make a snapshot now, so that none is under way or due when the fetch begins. */
async function snapshotOthers(): Promise<void> {
  const peers = OTHERS.map((nodeId) => cluster.peerEndpoint(nodeId)).join(',');
  const endpoints = OTHERS.map((nodeId) => cluster.endpoint(nodeId)).join(',');
  const { status, err } = await runInProcess([
    'snapshot',
    '--endpoints',
    endpoints,
    '--peers',
    peers,
  ]);
  if (status !== 0) throw new Error(`snapshot ended with ${status}: ${err}`);
}

async function counterOf(nodeId: number, name: string): Promise<number> {
  return (await cluster.status(nodeId)).counters[name] ?? 0;
}

/** Names in a directory, in order; none when it is not there, or no longer. */
function namesIn(directory: string): string[] {
  try {
    return fs.readdirSync(directory).sort();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

/** What the node's disk has of the snapshot that it fetches. */
interface Gathered {
  readonly chunks: number;
  readonly isWhole: boolean;
}

function gathered(): Gathered {
  const parent = path.join(cluster.dataDirectory(AWAY), 'snapshots');
  const newest = namesIn(parent)
    .filter((name) => name.startsWith('incoming-'))
    .at(-1);
  const files = newest === undefined ? [] : namesIn(path.join(parent, newest));
  const chunks = files.filter((name) => name.startsWith('chunk-')).length;
  return { chunks, isWhole: files.includes('MANIFEST') };
}

/** How much the node had said when its present life began. */
let saidBefore = 0;
let kills = 0;

function hasSaid(words: string): boolean {
  return cluster.output(AWAY).slice(saidBefore).includes(words);
}

/** Lets the node go on: at first by ending its isolation, later by starting it. */
let resume = (): void => undefined;

/**
 * Lets the node go on and kills it when a state is reached.
 *
 * @param heldFile the fsync of a file with this name does not return, so the node gets no further
 */
async function killAt(
  what: string,
  heldFile: string | null,
  isReached: () => boolean,
): Promise<Gathered> {
  const shim = shims.get(AWAY) as Shim;
  if (heldFile === null) shim.pass();
  else shim.holdIn(`/${heldFile}`);
  saidBefore = cluster.output(AWAY).length;
  resume();
  const look = (): boolean => {
    if (!cluster.runningIds.includes(AWAY))
      throw new Hopeless(`it ended: ${cluster.lastEnd(AWAY)}`);
    return (heldFile === null || shim.isHolding) && isReached();
  };
  await waitFor(what, look, KILL_MS_MAX);
  await cluster.kill(AWAY);
  kills += 1;
  resume = () => cluster.launchOnly(AWAY);
  return gathered();
}

/** Six kills while chunks come, each further on. */
async function strikeChunks(t: Test, chunks: number): Promise<void> {
  for (let number = 1; number <= CHUNK_KILLS; number += 1) {
    const least = Math.ceil((chunks * number) / (CHUNK_KILLS + 1));
    const held = chunkFile('', least - 1);
    const found = await killAt(`${least} chunks`, held, () => gathered().chunks >= least);
    t.ok(found.chunks < chunks, `killed with ${found.chunks} of ${chunks} chunks`);
    t.notOk(found.isWhole, 'and without the manifest');
  }
}

t.test('killed ten times as it fetches and installs, it comes back whole and leads', async (t) => {
  await fill();
  if ((await cluster.leader()) === AWAY) await makeLead(1);
  await cluster.settled(60_000);
  resume = await isolate(t);
  const driver = await EntryDriver.open(cluster, 'entries');
  const last = (await cluster.status(driver.leader)).appliedIndex;
  const awayAtMs = performance.now();
  await driver.reach(last + MISSED);
  noteMeasurement(t, 'entries missed', (await cluster.status(driver.leader)).appliedIndex - last);
  noteMeasurement(t, 'away', `${Math.round((performance.now() - awayAtMs) / 1_000)} s`);
  driver.close();
  await snapshotOthers();
  // The log is dropped by segments, and one that goes on after the first snapshot needs a second.
  const ends = await Promise.all(OTHERS.map((nodeId) => counterOf(nodeId, 'last_index')));
  await waitFor('the end of the log to be applied', async () => {
    return (await cluster.status(driver.leader)).appliedIndex >= Math.max(...ends);
  });
  await snapshotOthers();
  for (const nodeId of OTHERS) {
    await waitFor('a cut', async () => (await counterOf(nodeId, 'log_base_index')) > last);
  }
  const directory = cluster.dataDirectory(driver.leader);
  const manifest = readManifest(snapshotPath(directory, listSnapshots(directory)[0] ?? 0));
  if (typeof manifest === 'string') throw new Error(manifest);
  const { chunks } = manifest;
  noteMeasurement(t, 'chunks of the snapshot', chunks.length);
  t.ok(chunks.length > CHUNK_KILLS, `${chunks.length} chunks`);

  await strikeChunks(t, chunks.length);
  const whole = await killAt('the manifest', 'MANIFEST', () => gathered().isWhole);
  t.equal(whole.chunks, chunks.length, 'killed when all of it was there');
  await killAt('a fetch that finds everything', chunkFile('', 0), () =>
    hasSaid('fetching a snapshot'),
  );
  await killAt('an install', null, () => hasSaid('fetched a snapshot'));
  const resumed = /"resumed":(\d+)/.exec(cluster.output(AWAY))?.[1];
  t.equal(Number(resumed), chunks.length, 'nothing was fetched again');
  const isInstalled = () => listSnapshots(cluster.dataDirectory(AWAY)).includes(manifest.index);
  await killAt('a start from it', null, () => hasSaid('"serving"') && isInstalled());
  t.equal(kills, 10, 'killed ten times');
  const upAtMs = performance.now();
  saidBefore = cluster.output(AWAY).length;
  resume();
  await waitFor('it to answer', () => cluster.status(AWAY), 60_000);
  const after = await cluster.settled(60_000);
  noteMeasurement(
    t,
    'caught up after the last kill',
    `${Math.round(performance.now() - upAtMs)} ms`,
  );
  t.equal(after.length, NODES);
  t.ok(hasSaid('restored a snapshot'), 'it started from what it had fetched');

  await makeLead(AWAY);
  await demandGrants(t);
  const [first, ...others] = await cluster.settled(60_000);
  for (const { digest } of others) t.equal(digest, first?.digest, 'one digest');
});

/** Asks the leader again, by the same request ids: same leases, same tokens. */
async function demandGrants(t: Test): Promise<void> {
  const caller = new LeaderCaller(cluster);
  const names = [...grants.keys()].filter((_, at) => at % Math.ceil(LEASES / SAMPLE) === 0);
  const replies = await caller.callAll(names.map(fillOperation));
  t.equal(caller.leader, AWAY, 'it leads');
  const changed = names.filter((name, at) => {
    const reply = replies[at] as Reply;
    return !reply.isReplay || JSON.stringify(grantIn(reply)) !== JSON.stringify(grants.get(name));
  });
  t.strictSame(changed, [], `${names.length} results are what they were`);
  const other = await caller.call(acquireOperation(names[0] ?? '', 'another', TTL_MS));
  t.equal(other.code, ErrorCode.RequestMismatch, 'with their parameters');
  const grant = grantIn(await caller.call(acquireOperation('after', 'after', TTL_MS)));
  const highest = Math.max(...[...grants.values()].map(({ token }) => token));
  t.ok(grant.token > highest, 'tokens go on rising');
  caller.close();
}
