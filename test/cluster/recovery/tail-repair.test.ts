/** Nodes with and without the write-ahead tail serve together, and a damaged tail is repaired. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { readIdentity } from '../../../src/storage/scrub/state-check.js';
import { flipAt } from '../../unit/storage/scrub/scrub-fixture.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { Load } from '../harness/load.js';
import { waitFor } from '../harness/wait-for.js';

const PATIENCE_MS = 60_000;
/** The repair waits for a snapshot. */
const SNAPSHOTS = ['--snapshot-entries', '500'];

t.setTimeout(0);

t.test('a damaged frame keeps the node down until it is repaired', async (t) => {
  let flagsOfThird = ['--no-write-ahead-tail'];
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    settings: { sessionTtlMsDefault: 600_000 },
    nodeArguments: (nodeId) => [...SNAPSHOTS, ...(nodeId === 3 ? flagsOfThird : [])],
  });
  await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: PATIENCE_MS });
  const held = await client.acquire('held', { ttlMs: 600_000 });
  const load = new Load(client, PATIENCE_MS, 2);
  const goOn = async (): Promise<void> => {
    const before = load.grants;
    await waitFor('the load to go on', () => load.grants > before + 10, PATIENCE_MS);
  };
  const tailOf = (nodeId: number): string => path.join(cluster.dataDirectory(nodeId), 'log/tail');
  const withTail = (): number[] => cluster.nodeIds.filter((id) => fs.existsSync(tailOf(id)));

  const hasTail = (nodeId: number) => readIdentity(cluster.dataDirectory(nodeId)).state?.hasTail;
  await waitFor('the tails', () => [1, 2].every(hasTail));
  await goOn();
  t.strictSame(withTail(), [1, 2]);

  // A kill leaves the newest entries in the tail.
  await cluster.kill(1);
  flipAt(tailOf(1), 100);
  cluster.launchOnly(1);
  t.equal(await cluster.ended(1), 'status 74');
  t.match(cluster.output(1), /LOG_CORRUPT.*log\/tail: sector 0 has a wrong checksum/);
  const repair = ['repair', '--folder', cluster.dataDirectory(1)];
  const repaired = await runInProcess(repair, cluster.endpointList);
  t.equal(repaired.status, 0, repaired.err);
  await cluster.restart(1);
  await cluster.kill(3);
  flagsOfThird = [];
  await cluster.restart(3);
  await goOn();

  await load.end();
  t.equal(new Set((await cluster.settled()).map(({ digest }) => digest)).size, 1);
  t.equal((await client.get('held'))?.holder?.token, held.token);
});
