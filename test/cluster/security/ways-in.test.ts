/** What a node, a watch and a job must not give away, and what an operator is warned of. */
import { mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { type Client, connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { ask } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';

process.umask(0o022);
const directory = t.testdir();
const why = { actor: 'test', reason: 'a test' };
await runInProcess(['key', 'generate', `${directory}/key`]);
const cluster = await Cluster.start({
  test: t,
  nodes: 2,
  nodeFlags: ['--inspect-port=127.0.0.1:0'],
  nodeArguments: (id) => (id === 1 ? [`--encryption-key-file=${directory}/key`] : []),
  prepareDirectory: (id, made) => void (id === 2 && mkdirSync(`${made}/data`)),
});
const { endpoints, endpointList } = cluster;
const cli = (...words: string[]) =>
  runInProcess([...words, `--auth-token-file=${directory}/root`], endpointList);

const first = await connect({ endpoints });
await first.auth.grant('shop', { verbs: ['lock', 'watch'], prefix: 'shop/' }, why);
await first.auth.grant('ops', { verbs: ['backup', 'settings', 'lock'], wide: true }, why);
const tokens: Record<string, string> = {};
for (const [name, role] of Object.entries({ root: 'admin', shop: 'shop', ops: 'ops' })) {
  await first.auth.setPrincipal(name, { roles: [role], tenant: name }, why);
  tokens[name] = (await first.auth.createToken(name, {}, why)).token;
  writeFileSync(`${directory}/${name}`, tokens[name]);
}
await first.close();
cluster.credentials = { authToken: () => tokens['root']! };
const logIn = (name: string) => connect({ endpoints, authToken: tokens[name] });

t.test('auth enable lists every principal with a privileged verb', async (t) => {
  const { status, err } = await cli('auth', 'enable', '--yes');
  t.equal(status, 0);
  t.match(err, 'principal ops has the privileged verbs backup, settings');
  t.notMatch(err, 'shop');
});

t.test('a quota that limits nobody gets a warning', async (t) => {
  for (const scope of ['tenant', 'principal']) {
    const set = (subject: string) => cli('quota', 'set', scope, subject, '--leases', '9');
    matchExactly(t, await set('shpo'), { status: 0, err: /there is no \w+ shpo/ });
    matchExactly(t, await set('shop'), { status: 0, err: /^$/ });
  }
});

t.test('status names a member that does not encrypt', async (t) => {
  const { out } = await cli('status');
  t.strictSame(out.match(/node \d(?=: it has no master key)/g), ['node 2']);
});

t.test('other users can read nothing in a data directory', async (t) => {
  const modeOf = (file: string): number => statSync(file).mode & 0o777;
  const [made, given] = [cluster.dataDirectory(1), cluster.dataDirectory(2)];
  t.strictSame([made, given].map(modeOf), [0o700, 0o755]);
  const readable = readdirSync(given).filter(
    (name) => !name.includes('.') && modeOf(`${given}/${name}`) & 0o007,
  );
  t.strictSame(readable, []);
});

t.test('a job does not inherit the token that a flag has replaced', async (t) => {
  const lock = ['lock', 'shop/job', '--endpoints', endpointList];
  const job = ['--', 'sh', '-c', 'echo "[$HOLDFAST_AUTH_TOKEN]"'];
  const env = { HOLDFAST_AUTH_TOKEN: tokens['root']! };
  for (const more of [[], ['--ignore-hup']]) {
    const flags = [`--auth-token-file=${directory}/shop`, ...more];
    t.equal((await runCli(t, [...lock, ...flags, ...job], env)).out, '[]\n');
  }
  t.equal((await runCli(t, [...lock, ...job], env)).out, `[${tokens['root']}]\n`);
});

t.test('only an auditor’s watch shows denied attempts and privileged reads', async (t) => {
  await using root = await logIn('root');
  await using shop = await logIn('shop');
  await using ops = await logIn('ops');
  const lease = await shop.acquire('shop/held', { ttlMs: 600_000 });
  const watch = (client: Client) => {
    const types: string[] = [];
    const done = (async () => {
      for await (const { type } of client.watchPrefix('shop/', { fromRevision: lease.token })) {
        if (type !== 'progress') types.push(type);
        if (type === 'ended') break;
      }
      return types;
    })();
    return { types, done };
  };
  const live = [watch(root), watch(shop)] as const;
  await waitFor('the watches', () => live.every(({ types }) => types.length > 0));
  await t.rejects(ops.admin.forceRelease('shop/text', { any: true }, why), { code: 'FORBIDDEN' });
  await waitFor('the attempt', () => live[0].types.includes('refused'));
  await ask(`${cluster.httpUrl(1)}/v1/audit?prefix=shop/a`, {}, undefined, tokens['root']);
  await waitFor('the read', () => live[0].types.includes('read'));
  const explain = async (name: string) => {
    const url = `${cluster.httpUrl(1)}/v1/locks/shop%2Ftext/explain`;
    const { status, body } = await ask(url, {}, undefined, tokens[name]);
    return [status, body.includes('refused')];
  };
  t.strictSame(
    [await explain('root'), await explain('shop')],
    [
      [200, true],
      [200, false],
    ],
  );
  await lease.release();
  for (const [auditor, tenant] of [live, [watch(root), watch(shop)]]) {
    t.strictSame(await auditor!.done, ['granted', 'refused', 'read', 'ended']);
    t.strictSame(await tenant!.done, ['granted', 'ended']);
  }
});

t.test('a failed HTTP login counts against its address', async (t) => {
  await cli('quota', 'set', 'address', '*', '--rate', '0');
  const url = `${cluster.httpUrl(await cluster.leader())}/v1/quotas`;
  t.equal((await ask(url, {}, undefined, 'wrong')).status, 429);
  t.equal((await ask(url, {}, undefined, tokens['root'])).status, 200);
  t.equal((await cli('quota', 'remove', 'address', '*')).status, 0);
});

t.test('SIGUSR1 neither opens the debugger nor stops a node', async (t) => {
  process.kill(cluster.pid(2), 'SIGUSR1');
  t.equal((await cluster.status(2)).nodeId, 2);
  await cluster.terminate(2);
  t.notMatch(cluster.output(2), 'Debugger');
});

t.test('with authentication and without TLS, the peer port must stay on loopback', async (t) => {
  // No machine has this address, so the node could not listen on it.
  const serve = ['serve', `--data=${cluster.dataDirectory(2)}`, '--node-id=2', '--http=off'];
  serve.push('--peers=1=192.0.2.1:7601,2=192.0.2.2:7601', '--peer=192.0.2.2:7601', '--insecure');
  for (const words of [serve, [...serve, '--check']]) {
    const { status, out, err } = await runCli(t, words);
    t.equal(status, 78);
    t.match(out + err, 'trusts any caller as a member');
  }
});
