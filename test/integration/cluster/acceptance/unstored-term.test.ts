/**
 * Killed when an installed snapshot was on disk and the term that came with its offer was not:
 * the node takes the snapshot's term at its next start, without a vote.
 */

import { existsSync } from 'node:fs';
import t from 'tap';
import { StateStore } from '../../../../src/storage/log/state-store.js';
import {
  listSnapshots,
  snapshotPath,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import { readManifest } from '../../../../src/storage/snapshots/snapshot-files.js';
import { noteMeasurement } from '../../../cluster/acceptance/measurements.js';
import { acquireOperation, grantIn } from '../../../cluster/acceptance/operations.js';
import { runInProcess } from '../../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../../cluster/harness/cluster.js';
import { compact, NO_LOG_TAIL } from '../../../cluster/harness/compact.js';
import { LeaderCaller } from '../../../cluster/harness/leader-caller.js';
import { Hopeless, waitFor } from '../../../cluster/harness/wait-for.js';
import { Shim } from '../../../shim/fsync-shim.js';

const TTL_MS = 3_600_000;
const VICTIM = 3;

/** Term, vote and identity as they are on the disk of a node that does not run. */
function storedTerm(dataDirectory: string): number {
  const store = StateStore.open(dataDirectory, VICTIM, true);
  const { term } = store.current;
  store.close();
  return term;
}

t.test('killed between a durable snapshot and its term, the node starts', async (t) => {
  const shims = new Map<number, Shim>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    settings: { resultRetentionMs: TTL_MS },
    nodeArguments: () => NO_LOG_TAIL,
    prepareDirectory: (nodeId, directory) => shims.set(nodeId, new Shim(directory)),
    nodeEnvironment: (nodeId) => (nodeId === VICTIM ? (shims.get(VICTIM)?.environment ?? {}) : {}),
    // The thread that fetches yields to everybody, and must be done before the silent disk ends the
    // node: on a machine that does other things it needs a better place to yield from.
    nodePrefix: (nodeId) => (nodeId === VICTIM ? ['nice', '-n', '-15'] : []),
  });
  const transfer = async (nodeId: number): Promise<void> => {
    const words = ['transfer', String(nodeId), '--endpoints', cluster.endpointList];
    const { status, err } = await runInProcess(words);
    if (status !== 0) throw new Error(`transfer ended with ${status}: ${err}`);
  };
  if ((await cluster.leader()) === VICTIM) await transfer(1);
  const caller = new LeaderCaller(cluster);
  const first = grantIn(await caller.call(acquireOperation('first', 'first', TTL_MS)));
  const [settled] = await cluster.settled();
  const last = settled?.appliedIndex ?? 0;
  await cluster.kill(VICTIM);
  const directory = cluster.dataDirectory(VICTIM);
  const oldTerm = storedTerm(directory);

  await transfer((await cluster.leader()) === 1 ? 2 : 1);
  await compact(cluster);
  const shim = shims.get(VICTIM) as Shim;
  shim.holdIn('/state/');
  cluster.launchOnly(VICTIM);
  const installed = (): number => listSnapshots(directory).find((index) => index > last) ?? 0;
  await waitFor('a snapshot to be installed', () => {
    if (cluster.runningIds.includes(VICTIM)) return installed() > 0;
    throw new Hopeless(`the node ended: ${cluster.lastEnd(VICTIM)}`);
  });
  await cluster.kill(VICTIM);
  const manifest = readManifest(snapshotPath(directory, installed()));
  if (typeof manifest === 'string') throw new Error(manifest);
  t.equal(storedTerm(directory), oldTerm, 'the term was not stored');
  t.ok(manifest.term > oldTerm, `the snapshot is of term ${manifest.term}, not ${oldTerm}`);
  t.ok(existsSync(snapshotPath(directory, manifest.index)));
  noteMeasurement(t, 'term on disk and of the snapshot', `${oldTerm} and ${manifest.term}`);

  shim.pass();
  const said = cluster.output(VICTIM).length;
  await cluster.restart(VICTIM);
  t.match(cluster.output(VICTIM).slice(said), /restored a snapshot/);
  const statuses = await cluster.settled(60_000);
  t.equal(new Set(statuses.map(({ digest }) => digest)).size, 1, 'and agrees with the others');
  await transfer(VICTIM);
  const again = await caller.call(acquireOperation('first', 'first', TTL_MS));
  t.equal(caller.leader, VICTIM, 'it leads');
  t.strictSame(grantIn(again), first, 'and knows what was granted');
  caller.close();
});
