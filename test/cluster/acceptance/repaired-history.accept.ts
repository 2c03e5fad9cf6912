/** `holdfast verify --repair`, as its runbook has it, on a node that goes on serving. */

import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { historyDirectory } from '../../../src/storage/history/history-directory.js';
import { listSnapshots, snapshotPath } from '../../../src/storage/snapshots/snapshot-directory.js';
import { containing, matchExactly } from '../../repo/match-exactly.js';
import { flipAt } from '../../unit/storage/scrub/scrub-fixture.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL } from '../harness/compact.js';
import { damageLog } from '../harness/damage.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { Runbook } from '../harness/runbook.js';
import { acquireOperation } from './operations.js';

const WORDS = [...NO_LOG_TAIL, '--scrub-mib', '100'];
const VICTIM = 2;
const ROUNDS = 4;

const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments: () => WORDS });
const directory = cluster.dataDirectory(VICTIM);
const history = historyDirectory(directory);
const caller = new LeaderCaller(cluster);
const acquire = (name: string) => caller.call(acquireOperation(name, name, 3_600_000));
for (let round = 1; round <= ROUNDS; round += 1) {
  await acquire(`round/${round}`);
  await compact(cluster, [VICTIM]);
}
await acquire('the/last');
caller.close();
// Its events leave memory: what it tells of the past comes from its disk.
await cluster.restart(VICTIM);
await cluster.leader();
const [before] = await cluster.settled();

async function repair(t: Test) {
  const runbook = new Runbook(t, 'A damaged history', cluster.endpointList);
  const http = cluster.nodeIds.map((nodeId) => new URL(cluster.httpUrl(nodeId)).host).join(',');
  const { status, out } = await runbook.tryRun('verify', '--http', http, '--actor', 'ops');
  t.strictSame(runbook.left, []);
  t.equal((await cluster.settled())[0]?.digest, before?.digest, 'the locks are as they were');
  const oldest = Number(new RegExp(`node ${VICTIM}: revisions (\\d+)`).exec(out)?.[1]);
  return { status, out, oldest };
}

t.test('a damaged snapshot is taken out, and no event is lost', async (t) => {
  const place = snapshotPath(history, listSnapshots(history)[0] ?? 0);
  const chunk = fs.readdirSync(place).find((name) => name.startsWith('chunk')) ?? '';
  flipAt(path.join(place, chunk), 20);
  matchExactly(t, await repair(t), { status: 0, out: containing(`took out ${place}`), oldest: 1 });
  const line = cluster.output(VICTIM).match(/^.*the history was repaired.*$/m)?.[0];
  matchExactly(t, JSON.parse(line ?? '{}'), { actor: 'ops', reason: 'ticket 813', oldest: 1 });
});

t.test('a damaged segment costs the events before the next snapshot', async (t) => {
  const place = damageLog(directory, 'round/1', 'history');
  const repaired = await repair(t);
  matchExactly(t, repaired, { status: 0, out: containing(`took out ${place}`) });
  t.ok(repaired.oldest > 1, `the stream begins at ${repaired.oldest}`);
  t.ok(listSnapshots(history).length > 0, 'the history behind it is kept');
});

t.test('damage in the log is told and left alone', async (t) => {
  const place = damageLog(directory, 'the/last');
  const { status, out } = await repair(t);
  t.equal(status, 1, out);
  t.notMatch(out, 'took out');
  t.ok(fs.existsSync(place));
});
