/**
 * Records a data directory and a backup with rows of every kind. The node is killed at the end,
 * with some rows in a snapshot and some in the log after it.
 */
import assert from 'node:assert';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { Client, Lease } from '../../../../src/client/index.js';
import type { Cluster } from '../../harness/cluster.js';
import { TERMS, TestIssuer } from '../../harness/issuer.js';
import { waitFor } from '../../harness/wait-for.js';
import { type Archive, type Contents, jsonLines } from '../archives.js';
import { LONG, type OldBuild, tokensOf, WHY } from './old-build.js';

const SNAPSHOT_FLAGS = ['--snapshot-entries', '8'];

/** Leaves rows of every kind. Resolves with the leases that stay held. */
async function fill(client: Client): Promise<Lease[]> {
  const session = await client.openSession(LONG);
  const alone = { ...LONG, session: null };
  const leases = [
    await client.acquire('held/alone', alone),
    await client.acquire('held/session', { session, metadata: 'worker-1' }),
  ];
  await (await client.acquire('released', alone)).release();
  await client.acquire('forced', alone);
  await client.admin.forceRelease('forced', { any: true }, WHY);
  await client.admin.disable({ prefix: 'off/' }, WHY);
  client.acquire('held/alone', { ...alone, waitMs: LONG.ttlMs }).catch(() => undefined);
  await waitFor('the waiter', async () => (await client.get('held/alone')).waiters === 1);
  await client.quotas.set({ scope: 'tenant', subject: 'shop' }, { leases: 500 }, WHY);
  await client.policies.set('short/', { ttlMsMax: 5_000 }, WHY);
  const holds = { holdMsMin: 1_000, holdMsMax: LONG.ttlMs, lockDelayMs: 1_000, owner: 'me' };
  leases.push(
    await client.acquire('held/shared', { ...alone, mode: 'shared' }),
    await client.acquire('held/pool', { ...alone, mode: 'semaphore', capacity: 3, permits: 2 }),
    await client.acquire('held/limited', { ...alone, ...holds }),
    await client.acquireAll(['held/set-1', 'held/set-2'], alone),
  );
  await client.acquire('held/pool', { ...alone, mode: 'semaphore', capacity: 4 });
  await (await client.elect('held/election', 'first', alone)).proclaim('second');
  const lease = await client.acquire('delayed', { ...alone, lockDelayMs: LONG.ttlMs });
  await lease.release({ unfinished: true });
  await client.auth.setIssuer('ci', { ...TERMS, jwks: new TestIssuer().jwks }, WHY);
  return leases;
}

async function createTokens({ auth }: Client): Promise<Contents['authTokens'] & object> {
  await auth.grant('jobs', { verbs: ['lock'], prefix: 'held/' }, WHY);
  await auth.setPrincipal('root', { roles: ['admin'] }, WHY);
  await auth.setPrincipal('worker', { roles: ['jobs'] }, WHY);
  const tokenOf = async (name: string) => (await auth.createToken(name, {}, WHY)).token;
  return { admin: await tokenOf('root'), worker: await tokenOf('worker') };
}

/** Adds the shard s1, detaches a lease there, stores the shard, and revokes a token in main. */
async function leaveShardBehind(build: OldBuild, main: Cluster, authToken: string, to: string) {
  const run = (...words: string[]) => build.ask(main, authToken, ...words);
  const json = (...words: string[]) => JSON.parse(run(...words, '--json'));
  const { token, token_id } = json('auth', 'token', 'create', 'worker');
  const s1 = await build.start({ nodeArguments: () => SNAPSHOT_FLAGS });
  run('shard', 'add', 's1', '--at', s1.endpointList);
  run('shard', 'move', 'eu/', '--to', 's1');
  const isLinked = ({ peers }: { peers: { answers: boolean }[] }) => peers[0]?.answers;
  await waitFor('the exchange', () => json('shard', 'list').sync.every(isLinked));
  const sender = await build.connect(main, authToken);
  const ticket = await (await sender.acquire('eu/sent', { ...LONG, detachable: true })).detach();
  await sender.close();
  await s1.kill(1);
  fs.renameSync(s1.dataDirectory(1), to);
  assert.throws(() => run('auth', 'token', 'revoke', token_id), /s1 does not have it yet/);
  return { revokedToken: token as string, ticket };
}

export async function recordOneNode(
  build: OldBuild,
  directory: string,
  { isEncrypted, isShard }: Archive,
): Promise<Contents> {
  const key = path.join(directory, 'key');
  if (isEncrypted) fs.writeFileSync(key, randomBytes(32).toString('hex'), { mode: 0o600 });
  const keyFlags = isEncrypted ? ['--encryption-key-file', key] : [];
  const cluster = await build.start({ nodeArguments: () => [...SNAPSHOT_FLAGS, ...keyFlags] });
  const status = () => cluster.status(1);
  const authTokens = await createTokens(await build.connect(cluster));
  const client = await build.connect(cluster, authTokens.admin);
  cluster.credentials = { authToken: () => authTokens.admin };
  await client.auth.enable({}, WHY);
  const leases = await fill(client);
  await waitFor('a snapshot', async () => Number((await status()).counters['snapshot_index']) > 0);
  leases.push(await client.acquire('held/late', { ...LONG, session: null }));

  const run = (...words: string[]) => build.ask(cluster, authTokens.admin, ...words);
  const s1 = path.join(directory, 'data-s1');
  const ofShard = isShard && (await leaveShardBehind(build, cluster, authTokens.admin, s1));
  const shardFlags = isShard ? ['--shard', 'main'] : [];
  const peers = ['--peers', cluster.peerEndpoint(1)];
  run('backup', '--to', path.join(directory, 'backup'), ...peers, ...keyFlags, ...shardFlags);
  const audit = jsonLines(run('audit', '--json', ...shardFlags));
  // An entry between these two lines would change the digest. The new archive's test then fails,
  // and the archive has to be made again.
  const { revision, digest } = await status();
  await cluster.kill(1);
  fs.renameSync(cluster.dataDirectory(1), path.join(directory, 'data'));
  const { leaseId } = leases[0]!;
  return { revision, digest, tokens: tokensOf(leases), leaseId, audit, authTokens, ...ofShard };
}
