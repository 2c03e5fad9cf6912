/** `admin open` on a restored cluster with TLS and authentication, also of the last release. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { setUpAdministrator } from '../../../src/ops/local-cluster/local-administrator.js';
import {
  buildOldCommit,
  LAST_RELEASE_COMMIT,
  LAST_RELEASE_LEVEL,
  testWithOldBuild,
} from '../../model/older-build.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { CLUSTER_START_MS_MAX, Cluster } from '../harness/cluster.js';
import { scratch } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const HOUR_MS = 3_600_000;
const PATIENT = { deadlineMs: 60_000 };
const WHY = { actor: 'ops', reason: 'a test', ...PATIENT };
const CLOSED = { code: 'UNAUTHENTICATED', message: /was restored/ };

/** One node, backed up while it has a lease of an hour, and a token that is revoked afterwards. */
async function site(t: Test, program: () => string) {
  const at = (
    (directory) => (name: string) =>
      path.join(directory, name)
  )(scratch(t));
  const options = { nodes: 1, tls: 'required', nodeProgram: program } as const;
  const cluster = await Cluster.start({ test: t, ...options });
  const { endpoints, credentials } = cluster;
  const root = (await setUpAdministrator({ endpoints, tls: credentials.tls, actor: 'test' }))!;
  const as = (token: string) =>
    connect({ endpoints, ...credentials, authToken: token, ...PATIENT });
  const logIn = (token: string) => as(token).then((client) => client.close());
  const ca = ['--tls-ca', path.join(cluster.certsDirectory, 'ca.crt')];
  const run = (file: string, ...words: string[]) =>
    runInProcess([...words, ...ca, '--auth-token-file', at(file)]);
  const ask = (file: string, ...words: string[]) =>
    run(file, ...words, '--endpoints', cluster.endpointList, '--timeout', '60s');
  fs.writeFileSync(at('root'), root);
  cluster.credentials = { ...credentials, authToken: () => root };

  const client = await as(root);
  await client.auth.setPrincipal('deploy', { roles: ['admin'] }, WHY);
  const leaked = await client.auth.createToken('deploy', {}, WHY);
  await client.acquire('report', { ttlMs: HOUR_MS });
  t.equal((await ask('root', 'backup', '--to', at('backup'))).status, 0);
  await client.auth.revokeToken(leaked.id, WHY);
  await client.close({ releaseAll: true });

  const members = ['--peers', `1=${cluster.peerEndpoint(1)}`, '--clients', `1=${endpoints[0]}`];
  const restore = ['restore', '--from', at('backup'), '--to', at('new'), ...members];
  for (const end of [await run('root', ...restore), await runInProcess(restore)]) {
    matchExactly(t, end, { status: 1, err: /OLD_CLUSTER_RUNS.*--copy/ });
  }
  await cluster.kill(1);
  const { out } = await run('root', ...restore);
  fs.rmSync(cluster.dataDirectory(1), { recursive: true });
  fs.renameSync(at('new/node-1'), cluster.dataDirectory(1));
  const own = fs.readFileSync(at('new/restore.token'), 'utf8').trim();
  cluster.credentials = { ...credentials, authToken: () => own };
  await cluster.restart(1);
  await cluster.leader(CLUSTER_START_MS_MAX);
  return { cluster, at, root, own, leaked, out, as, logIn, ask, ca };
}

t.test('it waits for its operator, who sees what it would trust', async (t) => {
  const { cluster, at, root, own, leaked, out, as, logIn, ask, ca } = await site(t, () =>
    compiledFile('src/cli/main.ts'),
  );
  const TOKEN = 'new/restore.token';
  t.equal(fs.statSync(at(TOKEN)).mode & 0o777, 0o600);
  t.notMatch(out, own);
  for (const token of [root, leaked.token]) await t.rejects(logIn(token), CLOSED);
  t.match((await ask(TOKEN, 'status')).out, /was restored, and waits.*granted for another 4[78]h/s);

  const printed = out.trim().split('\n').at(-1)!.trim().split(' ');
  const asked = await runInProcess([...printed.slice(1), ...ca]);
  const listed = new RegExp(`token +deploy +${leaked.id}.*NOT_CONFIRMED`, 's');
  matchExactly(t, asked, { status: 1, err: listed });
  await t.rejects(logIn(root), CLOSED);

  const recovery = await runInProcess(['auth', 'recover', '--data', cluster.dataDirectory(1)]);
  fs.writeFileSync(at('recovery'), recovery.out);
  await cluster.restart(1);
  await waitFor('the recovery token', () => logIn(recovery.out.trim()).then(() => true));
  await t.rejects(logIn(root), CLOSED, 'a restart and a recovery leave it closed');
  t.equal((await ask('recovery', 'auth', 'token', 'revoke', leaked.id)).status, 0);

  const open = async (file: string, flag: string) =>
    JSON.parse((await ask(file, 'admin', 'open', flag, '--json')).out);
  const opened = await open(TOKEN, '--yes');
  t.ok(opened.admitted && opened.grace_ms_left > 47 * HOUR_MS, '--yes does not shorten the wait');
  for (const token of [leaked.token, own]) await t.rejects(logIn(token), /no valid credentials/);
  const { grace_ms_left: left } = await open('root', '--trust-estimate');
  t.ok(left > HOUR_MS / 2 && left < HOUR_MS, `the backup's longest lease counts: ${left}`);
  await using client = await as(root);
  t.equal(await client.tryAcquire('report'), null);
});

testWithOldBuild(t, 'nodes of the last release run it, and upgrade later', async (t) => {
  const released = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  let program = released;
  const { cluster, root, own, as, logIn, ask } = await site(t, () => program);
  t.equal((await cluster.status(1)).featureLevel, LAST_RELEASE_LEVEL);
  const refused = await ask('root', 'admin', 'open', '--yes', '--trust-estimate');
  matchExactly(t, refused, { status: 64, err: /no estimate.*shorten-grace/ });
  t.equal((await ask('root', 'admin', 'shorten-grace', '0', '--reason', 'a test')).status, 0);
  await using client = await as(root);
  const lease = await client.acquire('report', { ttlMs: HOUR_MS, waitMs: HOUR_MS });
  await lease.release();

  program = compiledFile('src/cli/main.ts');
  await cluster.restart(1);
  await cluster.leader(CLUSTER_START_MS_MAX);
  await t.resolves(logIn(root), 'the upgrade does not close a cluster that has granted');
  t.equal((await ask('root', 'admin', 'open', '--yes')).status, 0);
  await t.rejects(logIn(own), { code: 'UNAUTHENTICATED' });
});
