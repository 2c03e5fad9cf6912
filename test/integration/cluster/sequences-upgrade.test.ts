/** A Go program with sequences goes on through an upgrade from the last release, and back. */
import path from 'node:path';
import t, { type Test } from 'tap';
import { goWorkerOf } from '../../../loadtest/languages/programs.js';
import { WorkerLoad } from '../../../loadtest/languages/worker-load.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { readBatches } from '../../cluster/harness/batch-counts.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile, projectRoot } from '../../repo/paths.js';

const PATIENCE_MS = 120_000;
const NEW_PROGRAM = compiledFile('src/cli/main.ts');
const HOLD = ['--feature-level-max', '11'];

t.setTimeout(0);

async function upgrade(t: Test): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const command = ['env', 'WORKER_SEQUENCES=true', await goWorkerOf(projectRoot)];
  const commands = new Map<number, string[]>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    nodeProgram: (nodeId) => commands.get(nodeId)?.[0] ?? oldProgram,
    nodeArguments: (nodeId) => commands.get(nodeId)?.slice(1) ?? [],
  });
  const endpoints = cluster.nodeIds.map((nodeId) => cluster.httpUrl(nodeId));
  // The worker exits at its first failed call or lost lease.
  const load = new WorkerLoad({ title: 'Go', command, endpoints, callers: 8, ttlS: 30 });
  await load.open();
  const grants = (): number => load.meter.answered[CommandKind.Acquire]!;
  const sequences = async (): Promise<number> => (await readBatches(cluster)).sequences;
  const replaceAll = async (...words: string[]): Promise<void> => {
    for (const nodeId of cluster.nodeIds) {
      await cluster.kill(nodeId);
      commands.set(nodeId, words);
      await cluster.restart(nodeId);
      const before = grants();
      await waitFor('the load to go on', () => grants() > before + 50, PATIENCE_MS);
    }
  };
  try {
    await replaceAll(NEW_PROGRAM, ...HOLD);
    t.equal(await sequences(), 0, 'while the nodes can go back, the program sends no sequence');
    await replaceAll(oldProgram);
    await replaceAll(NEW_PROGRAM);
    await waitFor('sequences', async () => (await sequences()) > 100, PATIENCE_MS);
    await replaceAll(NEW_PROGRAM);
    await waitFor('sequences after restarts', async () => (await sequences()) > 0, PATIENCE_MS);
  } finally {
    await t.resolves(load.stop(), 'no call has failed, and no lease was lost');
  }
}

testWithOldBuild(t, 'a Go program takes up sequences at level 12', upgrade);
