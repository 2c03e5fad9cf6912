/**
 * A lease that version 0.4.0 has detached and stored is resumed after an upgrade.
 * rolling-upgrade.test.ts does that for the last release.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { buildOldCommit, testWithOldBuild, VERSION_0_4_COMMIT } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { CLUSTER_START_MS_MAX, Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';

const PATIENT = { deadlineMs: 60_000 };

testWithOldBuild(t, 'a ticket of version 0.4.0 still works', async (t) => {
  const build = buildOldCommit('whole', VERSION_0_4_COMMIT);
  let program = path.join(build, 'src/cli/main.js');
  const cluster = await Cluster.start({ test: t, nodes: 1, nodeProgram: () => program });
  await waitFor('its feature level', async () => (await cluster.status(1)).featureLevel === 11);
  const options = { endpoints: cluster.endpoints, ...PATIENT };
  const released = await import(pathToFileURL(path.join(build, 'src/client/index.js')).href);
  const sender = await released.connect(options);
  const sent = await sender.acquire('sent', { ttlMs: 600_000, detachable: true, ...PATIENT });
  const ticket = await sent.detach(PATIENT);
  await sender.close();

  program = compiledFile('src/cli/main.ts');
  await cluster.restart(1);
  await cluster.leader(CLUSTER_START_MS_MAX);
  await using client = await connect(options);
  await t.rejects(client.acquire('sent', { waitMs: 0, ...PATIENT }), { code: 'LOCK_BUSY' });
  const resumed = await client.resume(ticket, PATIENT);
  t.equal((await client.get('sent', PATIENT)).holder?.token, resumed.token);
  await t.resolves(resumed.release(PATIENT));
});
