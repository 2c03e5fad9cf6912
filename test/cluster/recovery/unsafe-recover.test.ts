/** `holdfast unsafe-recover` on the directories of real nodes. */

import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { sized } from '../acceptance/size.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import {
  checkAudit,
  checkGrace,
  checkRestored,
  GRANTS,
  grantMany,
  greatest,
  json,
  memberArguments,
  scratch,
  startRestored,
} from '../harness/restored-cluster.js';

const CONSENT = '--i-know-that-acknowledged-operations-may-be-lost';

t.test('what is left of a lost majority goes on, with the most advanced log', async (t) => {
  const directory = scratch(t);
  const place = (...names: string[]) => path.join(directory, ...names);
  // Two directories are no majority of four.
  const old = await Cluster.start({ test: t, nodes: sized(4, 5) });
  const leader = await old.leader();
  const behind = old.nodeIds.find((nodeId) => nodeId !== leader)!;
  const at = new LeaderCaller(old);
  // In order: a node may have applied entries that its own disk does not have yet.
  await old.terminate(behind);
  const grants = await grantMany(at, 'before', GRANTS);
  at.close();
  await old.settled();
  await Promise.all(old.runningIds.map((nodeId) => old.kill(nodeId)));
  const directories = [behind, leader].flatMap((nodeId) => ['--folder', old.dataDirectory(nodeId)]);
  const recover = (to: string) => ['unsafe-recover', ...directories, '--to', place(to)];
  const words = recover('new');
  const reason = ['--reason', 'three disks burnt', ...memberArguments(1)];
  const asked = await runCli(t, [...words, ...reason]);
  t.equal(asked.status, 64);
  t.match(asked.err, new RegExp(`node ${leader} has the most advanced log`));
  t.match(asked.err, /WARNING: whatever the missing nodes acknowledged behind that is lost/);
  t.match(asked.err, /is required: read the above/);
  t.notOk(fs.existsSync(place('new')), 'without the consent nothing is written');
  const unnamed = await runInProcess([...words, ...memberArguments(1), CONSENT]);
  t.match(unnamed.err, /--reason: is required/);

  await old.restart(leader);
  const open = await runCli(t, [...words, ...reason, CONSENT]);
  t.equal(open.status, 78, 'a node that runs has its folder open');
  t.match(open.err, /FOLDER_IN_USE: Stop process \d+ first/);
  await old.kill(leader);

  const missing = old.nodeIds.find((nodeId) => nodeId !== leader && nodeId !== behind)!;
  await old.restart(missing);
  const beside = await runInProcess([...words, ...reason, CONSENT]);
  matchExactly(t, beside, { status: 1, err: /OLD_CLUSTER_RUNS.*a node of the old cluster/ });
  await old.kill(missing);

  await json(...recover('waiting'), ...reason, CONSENT);
  await checkGrace(t, place('waiting'));
  const recovered = await json(...words, ...reason, CONSENT);
  matchExactly(t, recovered, {
    taken_node_id: leader,
    survivors: [{ node_id: behind }, { node_id: leader }],
  });
  const cluster = await startRestored(t, 1, (nodeId) => place('new', `node-${nodeId}`));
  await checkRestored(t, cluster, grants, greatest(grants));
  await checkAudit(t, cluster, /^unsafely from node \d.*are lost, by .*: three disks burnt$/);
});
