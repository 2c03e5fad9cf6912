/** Starts real nodes after all of a cluster lost power at once, and asks them as a client. */
import { ok } from 'node:assert/strict';
import path from 'node:path';
import { OutcomeCode } from '../../src/schema/errors.js';
import { acquireOperation, grantIn } from '../cluster/acceptance/operations.js';
import type { Cluster } from '../cluster/harness/cluster.js';
import { LeaderCaller } from '../cluster/harness/leader-caller.js';
import { endWait } from '../cluster/harness/restored-cluster.js';
import { Hopeless, waitFor } from '../cluster/harness/wait-for.js';
import type { Promises } from './promises.js';
import type { Cut, Replay } from './replay.js';
import type { Rig } from './rig.js';
import { callAdmitted, TTL_MS } from './scenario.js';
import { clusterOf, siteOf } from './sites.js';

const START_MS_MAX = 90_000;
/** Field of a LOCK_BUSY reply: the token of the holder. */
const HOLDER_TOKEN = 0;

/** Node 1 keeps the --bootstrap of its first start until it has the record. */
async function start(cluster: Cluster, replay: Replay, cuts: readonly Cut[]): Promise<void> {
  for (const { disk } of cuts) {
    const { nodeId } = siteOf(disk);
    cluster.launchOnly(nodeId, disk === 'node-1' && !replay.promises(disk).isBootstrapped);
  }
  for (const { disk } of cuts) {
    const { nodeId } = siteOf(disk);
    const answer = () => {
      const ended = cuts.find((cut) => !cluster.runningIds.includes(siteOf(cut.disk).nodeId));
      if (ended === undefined) return cluster.status(nodeId);
      const said = cluster.output(siteOf(ended.disk).nodeId).trim().split('\n').at(-1);
      throw new Hopeless(`${ended.disk} did not start: ${said}`);
    };
    const { term } = await waitFor(`node ${nodeId} to answer`, answer, START_MS_MAX);
    ok(term >= replay.promises(disk).term, `lost vote: node ${nodeId} is back in term ${term}`);
  }
}

async function checkLocks(cluster: Cluster, { held, released, token }: Promises): Promise<void> {
  const caller = new LeaderCaller(cluster);
  const acquire = (name: string, waitMs = 0) =>
    callAdmitted(caller, acquireOperation(`again-${name}`, name, TTL_MS, waitMs));
  try {
    // The cut may have come before the end of a restored cluster's grace period.
    if ((await cluster.status(await cluster.leader(START_MS_MAX))).counters['grace_ms_left'])
      await endWait(cluster);
    const next = grantIn(await acquire('after-the-cut', START_MS_MAX)).token;
    ok(next > token, `token ${next} was granted after token ${token}`);
    const checks = [...held.keys(), ...released].map(async (name) => {
      const { code, fields } = await acquire(name);
      const holder = code === OutcomeCode.LockBusy ? fields[HOLDER_TOKEN] : undefined;
      ok(holder !== undefined || code === OutcomeCode.Ok, `${name} was answered with ${code}`);
      ok(holder === held.get(name), `lost operation: ${name} has ${holder}, not ${held.get(name)}`);
    });
    const failed = (await Promise.allSettled(checks)).find(({ status }) => status === 'rejected');
    if (failed?.status === 'rejected') throw failed.reason;
  } finally {
    caller.close();
  }
}

/**
 * A bare majority must have everything before the last node starts, and then all must agree.
 * Rejects with what is wrong.
 */
export async function checkCluster(rig: Rig, replay: Replay, cuts: readonly Cut[]): Promise<void> {
  const sites = clusterOf(cuts[0]!.disk);
  const cluster = rig.clusters.get(sites)!;
  for (const cut of cuts) {
    replay.write(cut, path.join(rig.root, cut.disk));
    rig.keys.set(cut.disk, replay.promises(cut.disk).keys);
  }
  // The bootstrap needs every member.
  const isFormed = cuts.every(({ disk }) => replay.promises(disk).isBootstrapped);
  const first = isFormed ? Math.floor(cuts.length / 2) + 1 : cuts.length;
  try {
    await start(cluster, replay, cuts.slice(0, first));
    await checkLocks(cluster, replay.promises(sites[0]!.disk));
    await start(cluster, replay, cuts.slice(first));
    await cluster.settled(START_MS_MAX);
    ok(cluster.runningIds.length === sites.length, 'a node ended after its start');
  } finally {
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
  }
}
