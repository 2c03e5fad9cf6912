/**
 * A cluster of the last release upgrades node by node and goes back, while clients of both versions
 * take turns on one lock and each keeps a lease.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import * as Library from '../../../src/client/index.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  testWithOldBuild,
} from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { LONG, Turns } from './turns.js';

async function upgradeAndBack(t: Test): Promise<void> {
  const build = buildOldCommit('whole', LAST_RELEASE_COMMIT);
  const released: typeof Library = await import(
    pathToFileURL(path.join(build, 'src/client/index.js')).href
  );
  let limit = ['--feature-level-max', String(LAST_RELEASE_LEVEL)];
  const upgraded = new Set<number>();
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    settings: { sessionTtlMsDefault: LONG.ttlMs },
    nodeArguments: () => ['--snapshot-entries', '64', ...limit],
    nodeProgram: (nodeId) =>
      upgraded.has(nodeId) ? compiledFile('src/cli/main.ts') : path.join(build, 'src/cli/main.js'),
  });
  const options = { endpoints: cluster.endpoints, deadlineMs: LONG.deadlineMs };
  await using old = await released.connect(options);
  await using now = await Library.connect(options);
  const leases = [await old.acquire('old', LONG), await now.acquire('new', LONG)];
  const sent = await old.acquire('sent', { ...LONG, detachable: true });
  const ticket = await sent.detach({ deadlineMs: LONG.deadlineMs });
  const turns = new Turns([old, now]);

  for (const isUpgrade of [true, false]) {
    for (const nodeId of cluster.nodeIds) {
      // A node kills itself if it is slow to stop, and the upgrade must survive that too.
      t.match(await cluster.terminate(nodeId), /^(status 0|SIGKILL)$/);
      if (isUpgrade) upgraded.add(nodeId);
      else upgraded.delete(nodeId);
      await cluster.restart(nodeId);
      await turns.more();
      for (const [client, name] of [[old, 'new'] as const, [now, 'old'] as const]) {
        await t.rejects(client.acquire(name, { ...LONG, waitMs: 0 }), { code: 'LOCK_BUSY' });
      }
      await cluster.settled();
    }
    if (isUpgrade) {
      leases.push(await now.resume(ticket, { deadlineMs: LONG.deadlineMs }));
    }
  }

  t.comment('without the limit, the level rises with the last node');
  limit = [];
  for (const nodeId of cluster.nodeIds) {
    t.equal((await cluster.settled())[0]!.featureLevel, LAST_RELEASE_LEVEL);
    upgraded.add(nodeId);
    await cluster.terminate(nodeId);
    await cluster.restart(nodeId);
    await turns.more();
  }
  await waitFor(
    'the level',
    async () => (await cluster.status(1)).featureLevel === FEATURE_LEVEL_MAX,
  );
  await turns.more();
  await turns.stop();
  t.equal(turns.overlaps, 0);
  t.ok(
    turns.tokens.every((token, at) => at === 0 || token > turns.tokens[at - 1]!),
    `${turns.tokens.length} tokens rise`,
  );
  for (const lease of leases) await t.resolves(lease.renew({ deadlineMs: LONG.deadlineMs }));
}

testWithOldBuild(t, 'a rolling upgrade from the last release, back, and for good', upgradeAndBack);
