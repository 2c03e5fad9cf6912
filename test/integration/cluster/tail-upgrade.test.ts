/** A cluster of version 0.2.0 gets the write-ahead tail under load, and one tail is repaired. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { checkDirectory } from '../../../src/storage/scrub/directory-check.js';
import { readIdentity } from '../../../src/storage/scrub/state-check.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { Load } from '../../cluster/harness/load.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { buildOldCommit, LEVEL_9_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { flipAt } from '../../unit/storage/scrub/scrub-fixture.js';

const PATIENCE_MS = 60_000;
const NEW_PROGRAM = compiledFile('src/cli/main.ts');
/** The repair waits for a snapshot. */
const SNAPSHOTS = ['--snapshot-entries', '500'];
const HOLD = ['--feature-level-max', '9'];

t.setTimeout(0);

async function upgrade(t: Test): Promise<void> {
  const oldProgram = path.join(buildOldCommit('whole', LEVEL_9_COMMIT), 'src/cli/main.js');
  const commands = new Map<number, string[]>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    settings: { sessionTtlMsDefault: 600_000 },
    nodeProgram: (nodeId) => commands.get(nodeId)?.[0] ?? oldProgram,
    nodeArguments: (nodeId) => [...SNAPSHOTS, ...(commands.get(nodeId)?.slice(1) ?? [])],
  });
  await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
  const held = await client.acquire('held', { ttlMs: 600_000 });
  const load = new Load(client, PATIENCE_MS, 2);
  const goOn = async (): Promise<void> => {
    const before = load.grants;
    await waitFor('the load to go on', () => load.grants > before + 10, PATIENCE_MS);
  };
  // A kill leaves the newest entries in the tail, if there is one.
  const replace = async (nodeId: number, ...command: string[]): Promise<void> => {
    await cluster.kill(nodeId);
    commands.set(nodeId, command);
    await cluster.restart(nodeId);
    await goOn();
  };
  const tailOf = (nodeId: number): string => path.join(cluster.dataDirectory(nodeId), 'log/tail');
  const withTail = (): number[] => cluster.nodeIds.filter((id) => fs.existsSync(tailOf(id)));

  t.comment('until the level is accepted there is no tail, and each node can go back');
  for (const nodeId of cluster.nodeIds) await replace(nodeId, NEW_PROGRAM, ...HOLD);
  t.strictSame(withTail(), []);
  for (const nodeId of cluster.nodeIds) await replace(nodeId, oldProgram);

  t.comment('then every node has a tail, unless it is turned off');
  await replace(1, NEW_PROGRAM);
  await replace(2, NEW_PROGRAM);
  await replace(3, NEW_PROGRAM, '--no-write-ahead-tail');
  await waitFor('level 10', async () => {
    const marks = [1, 2].map(
      (nodeId) => readIdentity(cluster.dataDirectory(nodeId)).state?.hasTail,
    );
    return marks.every(Boolean) && (await cluster.status(3)).featureLevel >= 10;
  });
  await goOn();
  t.strictSame(withTail(), [1, 2]);

  t.comment('the old build refuses the directory, and loses nothing of it');
  await cluster.kill(1);
  const { last } = checkDirectory(cluster.dataDirectory(1)).log;
  commands.set(1, [oldProgram]);
  cluster.launchOnly(1);
  t.equal(await cluster.ended(1), 'status 74');
  t.match(cluster.output(1), 'the record has format 3, wanted 1 or 2');
  t.equal(checkDirectory(cluster.dataDirectory(1)).log.last, last);

  t.comment('a damaged frame keeps the node down until it is repaired');
  flipAt(tailOf(1), 100);
  commands.set(1, [NEW_PROGRAM]);
  cluster.launchOnly(1);
  t.equal(await cluster.ended(1), 'status 74');
  t.match(cluster.output(1), /LOG_CORRUPT.*log\/tail: sector 0 has a wrong checksum/);
  const repair = ['repair', '--folder', cluster.dataDirectory(1)];
  const repaired = await runInProcess(repair, cluster.endpointList);
  t.equal(repaired.status, 0, repaired.err);
  await cluster.restart(1);
  await replace(3, NEW_PROGRAM);

  await load.end();
  t.equal(new Set((await cluster.settled()).map(({ digest }) => digest)).size, 1);
  t.equal((await client.get('held'))?.holder?.token, held.token);
}

testWithOldBuild(t, 'from feature level 9', upgrade);
