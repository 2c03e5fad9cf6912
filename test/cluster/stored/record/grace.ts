/** Records a cluster that a release has restored from its own backup, in its grace period. */
import fs from 'node:fs';
import path from 'node:path';
import type { Cluster } from '../../harness/cluster.js';
import { waitFor } from '../../harness/wait-for.js';
import type { GraceContents } from '../archives.js';
import { LONG, type OldBuild, STORED_HOST } from './old-build.js';

/** Takes a lock and then a backup, and kills the node. */
async function backUp(build: OldBuild, cluster: Cluster, to: string): Promise<void> {
  const client = await build.connect(cluster);
  await client.acquire('wanted', { session: null, waitMs: 60_000 });
  await client.close();
  build.ask(cluster, undefined, 'backup', '--to', to, '--peers', cluster.peerEndpoint(1));
  await cluster.kill(1);
}

/** Restores a backup as a cluster of one node, and starts it. */
function restore(build: OldBuild, from: string): Promise<Cluster> {
  const members = ['--peers', `1=${STORED_HOST}:7601`, '--clients', `1=${STORED_HOST}:7401`];
  return build.start({
    prepareDirectory: (_, directory) => {
      const to = path.join(directory, 'restored');
      build.run(['restore', '--from', from, '--to', to, '--grace', '1h', ...members]);
      fs.renameSync(path.join(to, 'node-1'), path.join(directory, 'data'));
    },
  });
}

export async function recordGrace(build: OldBuild, directory: string): Promise<GraceContents> {
  const source = await build.start();
  const backup = path.join(source.directory, 'backup');
  await backUp(build, source, backup);
  const cluster = await restore(build, backup);
  const { revision: above } = await cluster.status(1);
  const client = await build.connect(cluster);
  client.acquire('wanted', { ...LONG, session: null, waitMs: LONG.ttlMs }).catch(() => undefined);
  await waitFor('the waiter', async () => (await client.get('wanted')).waiters === 1);
  await cluster.kill(1);
  fs.renameSync(cluster.dataDirectory(1), path.join(directory, 'data'));
  return { above };
}
