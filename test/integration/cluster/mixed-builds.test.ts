/** Nodes of the last release and of this checkout reach the same state under heavy loads. */
import path from 'node:path';
import t, { type Test } from 'tap';
import { ClosedLoop } from '../../../loadtest/loads/closed-loop.js';
import { type Load, NAMES_DEFAULT } from '../../../loadtest/loads/load.js';
import { connect, isHoldfastError } from '../../../src/client/index.js';
import { Prng } from '../../../src/collections/prng.js';
import { parseEndpoint } from '../../../src/ops/terminal/flag-values.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';

const OLD_NODES = [1, 2];
const LEADERS = { old: 1, new: 3 };
/** Enough to use every name again, and to wrap the rings of events and of ended leases. */
const HEADLINE_OPERATIONS = 300_000;
const CONTENDED_HOLDS = 30_000;
const CONTENDERS = 2_048;
const SHAPE = { connections: 8, inflight: 4_096, names: NAMES_DEFAULT, sessionTtlMs: 600_000 };
const PATIENCE_MS = 120_000;

t.setTimeout(0);

async function compareDigests(t: Test, cluster: Cluster, when: string): Promise<void> {
  const statuses = await waitFor('all nodes to report the same index', async () => {
    const all = await Promise.all(cluster.nodeIds.map((nodeId) => cluster.status(nodeId)));
    return new Set(all.map(({ appliedIndex }) => appliedIndex)).size === 1 ? all : null;
  });
  const { digest, appliedIndex } = statuses[0]!;
  t.strictSame(
    statuses.map((status) => status.digest),
    Array(5).fill(digest),
    `${when}: one digest at index ${appliedIndex}`,
  );
}

async function run(t: Test, cluster: Cluster, load: Load, operations: number): Promise<void> {
  const { meter } = load;
  await load.open();
  meter.isRecording = true;
  load.start();
  const isOver = (): boolean => meter.operations >= operations || meter.errors > 0;
  await waitFor(`${operations} operations`, isOver, PATIENCE_MS);
  await load.stop();
  t.equal(meter.errors, 0, 'every reply is right', {
    firstWrong: meter.firstWrong,
    codes: meter.answersByCode(),
  });
  await compareDigests(t, cluster, 'with the sessions open');
  await load.close();
  await compareDigests(t, cluster, 'with the sessions closed');
}

/** Low numbers are drawn far more often, so their acquires queue, and some of them time out. */
async function contend(t: Test, cluster: Cluster, leader: number): Promise<void> {
  const client = await connect({ endpoints: cluster.endpoints });
  const prng = new Prng(1);
  let [holds, waitsMax] = [0, 0];
  const caller = async (): Promise<void> => {
    while (holds < CONTENDED_HOLDS) {
      const name = `contended/${Math.floor(NAMES_DEFAULT ** prng.nextDouble())}`;
      await client
        .withLock(name, { waitMs: 1_000 }, () => (holds += 1))
        .catch((error) => {
          if (!isHoldfastError(error) || error.code !== 'WAIT_TIMEOUT') throw error;
        });
    }
  };
  const observer = async (): Promise<void> => {
    while (holds < CONTENDED_HOLDS && waitsMax < 100) {
      waitsMax = Math.max(waitsMax, (await cluster.status(leader)).counters['waits'] ?? 0);
    }
  };
  await Promise.all([observer(), ...Array.from({ length: CONTENDERS }, caller)]);
  t.ok(waitsMax >= 100, `${waitsMax} acquires waited at once`);
  await compareDigests(t, cluster, 'with the session open');
  await client.close();
  await compareDigests(t, cluster, 'with the session closed');
}

async function runMixed(t: Test): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const newProgram = compiledFile('src/cli/main.ts');
  const cluster = await Cluster.start({
    test: t,
    nodeProgram: (nodeId) => (OLD_NODES.includes(nodeId) ? oldProgram : newProgram),
  });
  await using client = await connect({ endpoints: cluster.endpoints });
  for (const [build, nodeId] of Object.entries(LEADERS)) {
    if ((await cluster.leader()) !== nodeId) await client.transferLeadership(nodeId);
    await waitFor(`node ${nodeId} to lead`, async () => (await cluster.leader()) === nodeId);
    // The meter counts a lost leader as an error.
    const leader = {
      ...parseEndpoint('leader', cluster.endpoint(nodeId)),
      onLost: () => undefined,
    };
    await t.test(`the ${build} build leads the headline load`, (t) =>
      run(t, cluster, new ClosedLoop({ ...SHAPE, leader }), HEADLINE_OPERATIONS),
    );
    await t.test(`the ${build} build leads a contended load`, (t) => contend(t, cluster, nodeId));
  }
}

testWithOldBuild(t, 'two nodes of the last release and three new nodes', runMixed);
