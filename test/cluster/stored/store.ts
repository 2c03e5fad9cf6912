/**
 * `node src/tools/exec.mjs test/cluster/stored/store.ts` makes the archives of archives.ts that do
 * not exist yet. Only the older build writes: its node, its client and its `backup`. The node is
 * killed at the end, with some rows in a snapshot and some in the log after it.
 */
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Client, Lease } from '../../../src/client/index.js';
import { buildOldCommit } from '../../model/older-build.js';
import { Cluster, type ClusterOptions } from '../harness/cluster.js';
import { TERMS, TestIssuer } from '../harness/issuer.js';
import { waitFor } from '../harness/wait-for.js';
import { ARCHIVES, type Archive, type Contents, fileOf, jsonLines } from './archives.js';

const LONG = { ttlMs: 3_600_000 };
const WHY = { actor: 'test', reason: 'stored' };
/** A stored shard dials the addresses in its layout, so they must not be those of another test. */
const SHARD_HOST = '127.0.10.1';

/** Leaves rows of every kind that the level has. Resolves with the leases that stay held. */
async function fill(client: Client, level: number): Promise<Lease[]> {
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
  if (level >= 4)
    await client.quotas.set({ scope: 'tenant', subject: 'shop' }, { leases: 500 }, WHY);
  if (level >= 6) {
    await client.policies.set('short/', { ttlMsMax: 5_000 }, WHY);
    const holds = { holdMsMin: 1_000, holdMsMax: LONG.ttlMs, lockDelayMs: 1_000, owner: 'me' };
    leases.push(
      await client.acquire('held/shared', { ...alone, mode: 'shared' }),
      await client.acquire('held/pool', { ...alone, mode: 'semaphore', capacity: 3, permits: 2 }),
      await client.acquire('held/limited', { ...alone, ...holds }),
      await client.acquireAll(['held/set-1', 'held/set-2'], alone),
    );
  }
  if (level >= 7) {
    const lease = await client.acquire('delayed', { ...alone, lockDelayMs: LONG.ttlMs });
    await lease.release({ unfinished: true });
  }
  if (level >= 8) await client.auth.setIssuer('ci', { ...TERMS, jwks: new TestIssuer().jwks }, WHY);
  return leases;
}

async function createTokens({ auth }: Client): Promise<Contents['authTokens'] & object> {
  await auth.grant('jobs', { verbs: ['lock'], prefix: 'held/' }, WHY);
  await auth.setPrincipal('root', { roles: ['admin'] }, WHY);
  await auth.setPrincipal('worker', { roles: ['jobs'] }, WHY);
  const tokenOf = async (name: string) => (await auth.createToken(name, {}, WHY)).token;
  return { admin: await tokenOf('root'), worker: await tokenOf('worker') };
}

/** Runs the older build's command, and returns its output. */
type RunCommand = (...words: string[]) => string;

/** Adds the shard s1, stores it, and then revokes a token in main. Resolves with that token. */
async function leaveShardBehind(
  options: ClusterOptions,
  run: RunCommand,
  to: string,
): Promise<string> {
  const json = (...words: string[]) => JSON.parse(run(...words, '--json'));
  const { token, token_id } = json('auth', 'token', 'create', 'worker');
  const s1 = await Cluster.start(options);
  try {
    run('shard', 'add', 's1', '--at', s1.endpointList);
    const isLinked = ({ peers }: { peers: { answers: boolean }[] }) => peers[0]?.answers;
    await waitFor('the exchange', () => json('shard', 'list').sync.every(isLinked));
    await s1.kill(1);
    fs.renameSync(s1.dataDirectory(1), to);
  } finally {
    await s1.close();
  }
  assert.throws(() => run('auth', 'token', 'revoke', token_id), /s1 does not have it yet/);
  return token;
}

async function store(archive: Archive, directory: string): Promise<void> {
  const { level, commit, isEncrypted, isShard } = archive;
  const build = buildOldCommit('whole', commit);
  const program = path.join(build, 'src/cli/main.js');
  const key = path.join(directory, 'key');
  if (isEncrypted) fs.writeFileSync(key, randomBytes(32).toString('hex'), { mode: 0o600 });
  const keyFlags = isEncrypted ? ['--encryption-key-file', key] : [];
  const levelFlags = level === 1 ? [] : ['--feature-level-max', String(level)];
  const nodeOptions: ClusterOptions = {
    nodes: 1,
    hasHttp: false,
    hasBallast: level < 4, // these builds have no --no-ballast
    nodeProgram: () => program,
    nodeArguments: () => ['--snapshot-entries', '8', ...levelFlags, ...keyFlags],
    ...(isShard && { nodeHost: () => SHARD_HOST }),
  };
  const cluster = await Cluster.start(nodeOptions);
  try {
    const status = () => cluster.status(1);
    await waitFor('the level', async () => level === 1 || (await status()).featureLevel === level);
    const library = await import(pathToFileURL(path.join(build, 'src/client/index.js')).href);
    const options = { endpoints: cluster.endpoints, clientName: 'stored', deadlineMs: 60_000 };
    const connect = (more = {}): Promise<Client> => library.connect({ ...options, ...more });
    const authTokens = level >= 4 ? await createTokens(await connect()) : undefined;
    const client = await connect(authTokens && { authToken: authTokens.admin });
    if (authTokens) cluster.credentials = { authToken: () => authTokens.admin };
    if (authTokens) await client.auth.enable({}, WHY);
    const leases = await fill(client, level);
    await waitFor(
      'a snapshot',
      async () => Number((await status()).counters['snapshot_index']) > 0,
    );
    leases.push(await client.acquire('held/late', { ...LONG, session: null }));

    const env = { ...process.env, HOLDFAST_AUTH_TOKEN: authTokens?.admin };
    const run: RunCommand = (...words) => {
      const line = [program, ...words, '--endpoints', cluster.endpointList];
      return execFileSync(process.execPath, line, { env, encoding: 'utf8' });
    };
    const revokedToken =
      isShard && (await leaveShardBehind(nodeOptions, run, path.join(directory, 'data-s1')));
    const shardFlags = isShard ? ['--shard', 'main'] : [];
    const peers = ['--peers', cluster.peerEndpoint(1)];
    run('backup', '--to', path.join(directory, 'backup'), ...peers, ...keyFlags, ...shardFlags);
    const audit = jsonLines(run('audit', '--json', ...shardFlags));
    // An entry between these two lines would change the digest. The new archive's test then fails,
    // and the archive has to be made again.
    const { revision, digest } = await status();
    await cluster.kill(1);
    const tokens = Object.fromEntries(leases.map(({ name, token }) => [name, token]));
    const { leaseId } = leases[0]!;
    const contents = { revision, digest, tokens, leaseId, audit, authTokens, revokedToken };
    fs.writeFileSync(path.join(directory, 'contents.json'), JSON.stringify(contents, null, 2));
    fs.renameSync(cluster.dataDirectory(1), path.join(directory, 'data'));
    const flags = ['--owner=0', '--group=0', '--numeric-owner', '--sparse', '--exclude=ballast*'];
    execFileSync('tar', ['-czf', fileOf(archive), ...flags, '-C', directory, '.']);
  } finally {
    await cluster.close();
  }
}

for (const archive of ARCHIVES.filter((each) => !fs.existsSync(fileOf(each)))) {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-stored-'));
  await store(archive, directory).finally(() => fs.rmSync(directory, { recursive: true }));
  console.log(fileOf(archive));
}
// The clients are still open, because closing them would have released their leases.
process.exit();
