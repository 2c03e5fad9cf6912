/** Records two states that only early releases could produce. */
import fs from 'node:fs';
import path from 'node:path';
import type { DifferingContents, RestoredTwiceContents } from '../archives.js';
import { LONG, type OldBuild, tokensOf, WHY } from './old-build.js';
import { backUp, restore } from './restored.js';

/** Up to the second release of 0.1.0, every restore added 2^40 to the counter. */
export async function recordRestoredTwice(
  build: OldBuild,
  directory: string,
): Promise<RestoredTwiceContents> {
  const source = await build.start();
  const [first, middle] = [path.join(directory, 'first'), path.join(source.directory, 'middle')];
  await backUp(build, source, first);
  await backUp(build, await restore(build, first, '1ms'), middle);
  const last = path.join(directory, 'last');
  const token = await backUp(build, await restore(build, middle, '1ms'), last);
  return { token, unixMs: Date.now() };
}

/** At feature level 9, a change reached only the shards to which the caller sent it. */
export async function recordDifferingShards(
  build: OldBuild,
  directory: string,
): Promise<DifferingContents> {
  const options = { nodeArguments: () => ['--snapshot-entries', '16'] };
  const [main, s1] = [await build.start(options), await build.start(options)];
  const { auth } = await build.connect(main);
  await auth.setPrincipal('root', { roles: ['admin'] }, WHY);
  const adminToken = (await auth.createToken('root', {}, WHY)).token;
  await (await build.connect(main, adminToken)).auth.enable({}, WHY);
  build.ask(main, adminToken, 'shard', 'add', 's1', '--at', s1.endpointList);
  build.ask(main, adminToken, 'shard', 'move', 'eu/', '--to', 's1');
  const client = await build.connect(main, adminToken);
  const alone = { ...LONG, session: null };
  const leases = [await client.acquire('held', alone), await client.acquire('eu/held', alone)];
  await client.auth.setPrincipal('ann', {}, WHY);
  const { id, token } = await client.auth.createToken('ann', {}, WHY);
  await client.shard('s1').auth.revokeToken(id, WHY);
  await client.shard('main').policies.set('short/', { ttlMsMax: 5_000 }, WHY);
  for (const [name, cluster] of Object.entries({ data: main, 'data-s1': s1 })) {
    await cluster.kill(1);
    fs.renameSync(cluster.dataDirectory(1), path.join(directory, name));
  }
  return { adminToken, revoked: { id, token }, tokens: tokensOf(leases) };
}
