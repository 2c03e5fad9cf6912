/** Who may see what of the past and of the usage, in a cluster with authentication and tenants. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { METRIC_TENANTS_MAX } from '../../../src/server/limits.js';
import { codeSpans, readPage } from '../../docs/markdown.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { bearer, Operator } from '../security/operator.js';

const LONG = { ttlMs: 600_000, deadlineMs: 60_000 };
const ON_CALL = /\| an engineer on call \| `(.*?)`/.exec(
  readPage('docs/operations/security.md'),
)![1]!;

const nodeArguments = () => ['--redact-names'];
const cluster = await Cluster.start({ test: t, nodes: 1, nodeArguments, logLevel: 'debug' });
const operator = await Operator.of(t, cluster);
await operator.grant('shop', 'lock,audit', 'shop/');
await operator.grant('bank', 'lock,audit', 'bank/');
await operator.grant('on-call', ON_CALL.replaceAll(' ', ','));
const tokens = {
  billing: await operator.principal('billing', 'shop', 'shop'),
  reports: await operator.principal('reports', 'shop', 'shop'),
  teller: await operator.principal('teller', 'bank', 'bank'),
  paged: await operator.principal('paged', 'on-call'),
};
await operator.enable();
type Who = keyof typeof tokens;

async function clientOf(who: Who) {
  const options = {
    endpoints: cluster.endpoints,
    authToken: tokens[who],
    clientName: `${who}-host`,
  };
  const client = await connect({ ...options, deadlineMs: 60_000 });
  t.teardown(() => client.close({ releaseAll: true }));
  return client;
}

function holdfast(who: Who, ...words: string[]) {
  const file = path.join(cluster.directory, `${who}.token`);
  fs.writeFileSync(file, tokens[who]);
  return runInProcess(
    [...words, '--auth-token-file', file, '--timeout', '60s'],
    cluster.endpointList,
  );
}

const [billing, reports, teller] = [
  await clientOf('billing'),
  await clientOf('reports'),
  await clientOf('teller'),
];
const first = await reports.acquire('shop/secret-job', { ...LONG, metadata: 'run \u001b[2J7' });
const waiting = billing.acquire('shop/secret-job', { ...LONG, waitMs: 600_000 });
await waitFor('the waiter', async () => (await reports.get('shop/secret-job')).waiters === 1);
await first.release();
await (await waiting).release();
await teller.acquire('bank/vault', LONG);

t.test('a tenant sees its own past, without processes and metadata', async (t) => {
  const { spans } = await billing.history({ prefix: '' });
  t.strictSame(
    spans.map(({ kind, name, principalName, client, metadata }) => [
      kind,
      name,
      principalName,
      client,
      metadata,
    ]),
    [
      ['hold', 'shop/secret-job', 'reports', null, null],
      ['wait', 'shop/secret-job', 'billing', null, null],
      ['hold', 'shop/secret-job', 'billing', null, null],
    ],
  );
  await t.rejects(billing.history({ name: 'bank/vault' }), { code: 'FORBIDDEN' });
  await t.rejects(billing.history({ prefix: 'bank/' }), { code: 'FORBIDDEN' });
  const url = `${cluster.httpUrl(1)}/v1/history?prefix=`;
  const { json, text } = await operator.http.get(url, { headers: bearer(tokens.teller) });
  matchExactly(t, json.spans, [
    { name: 'bank/vault', principal_name: 'teller', end_ms: null, cause: null },
  ]);
  t.notMatch(text, /shop|billing|reports|-host/);
  matchExactly(t, await holdfast('billing', 'usage'), { status: 77, out: '' });
});

t.test('with inventory, the command names each process, and prints metadata as text', async (t) => {
  const words = [
    'history',
    'shop/secret-job',
    '--since',
    '1h',
    '--endpoints',
    cluster.endpointList,
  ];
  const { status, out } = await runCli(t, words, {
    HOLDFAST_AUTH_TOKEN: tokens.paged,
    TZ: 'Asia/Kolkata',
  });
  t.equal(status, 0);
  t.match(out, /time zone Asia\/(Kolkata|Calcutta) \(UTC\+05:30\)\n/);
  t.match(out, /held .* released +"run \\u001b\[2J7" on "reports-host" \(principal reports\)\n/);
  t.match(out, /waited .* granted +"billing-host" \(principal billing\)\n/);
  const explained = await waitFor('the last holder', async () => {
    const { out: text } = await holdfast('paged', 'explain', 'shop/secret-job');
    return /was held by/.test(text) && text;
  });
  t.match(explained, /Last event: ended[\s\S]*was held by "billing-host" \(principal billing\)/);
  t.notMatch(cluster.output(1), 'secret-job', '--redact-names holds');
});

t.test('the audit stream names whose grant it is, and has no process', async (t) => {
  const { out } = await holdfast('paged', 'audit', '--prefix', 'shop/');
  t.match(
    out,
    /to the waiter queued at revision \d+, for billing, principal \d+, by release of reports/,
  );
  t.notMatch((await holdfast('paged', 'audit', '--json')).out, /-host|2J7/);
});

t.test('--from says when it may have been given a time', async (t) => {
  const digits = new Date().toJSON().slice(0, 10).replaceAll('-', '');
  for (const from of [digits, '0312', `${Math.floor(Date.now() / 1_000)}`, '03:12', `${2 ** 52}`]) {
    const { err } = await holdfast('paged', 'audit', '--from', from, '--count', '1');
    t.match(err, 'holdfast history takes a time', from);
  }
  t.equal((await holdfast('paged', 'audit', '--from', '1', '--count', '1')).err, '');
});

t.test('a zone that Node cannot read is named', async (t) => {
  const env = { HOLDFAST_AUTH_TOKEN: tokens.paged, TZ: 'CET-1CEST,M3.5.0,M10.5.0/3' };
  const { err } = await runCli(t, ['history', 'x', '--endpoints', cluster.endpointList], env);
  t.match(err, 'TZ is a rule that Node takes for UTC');
});

t.test('a caller without any rate gets LIMIT', async (t) => {
  await operator.change('/v1/quotas', { scope: 'principal', subject: 'teller', rate: 0 });
  await t.rejects(teller.history({ name: 'bank/vault', deadlineMs: 2_000 }), { code: 'LIMIT' });
  await operator.change('/v1/quotas', { scope: 'principal', subject: 'teller', rate: 5_000 });
});

t.test('an export is closed to other users', async (t) => {
  const [to, checkpoint] = ['events', 'checkpoint'].map((name) =>
    path.join(cluster.directory, name),
  );
  await holdfast('paged', 'audit', 'send', '--once', '--to', to!, '--checkpoint', checkpoint!);
  t.equal(fs.statSync(to!).mode & 0o027, 0);
});

t.test('usage, top and the metrics show who holds what', async (t) => {
  await Promise.all([1, 2, 3].map((at) => billing.acquire(`shop/${at}`, LONG)));
  await reports.acquire('shop/4', LONG);
  await operator.change('/v1/quotas', {
    scope: 'tenant',
    subject: '*',
    leases: 9,
    rate: 5_000,
  });
  const { out } = await holdfast('paged', 'usage');
  t.match(out, /^tenant .*\nshop +4 of 9 +0 +2 +\d+ +rate 5000\nbank +1 of 9 /);
  t.match(out, /\nprincipal .*\nbilling +shop +3 /);
  t.match(
    (await holdfast('paged', 'top', '--window', '12h')).out,
    /\nshop\/secret-job +5 +0\.00012 /,
  );

  const tenants = Array.from({ length: METRIC_TENANTS_MAX }, (_, at) => `idle-${at}`);
  await Promise.all(
    tenants.map((tenant) => operator.change(`/v1/auth/principals/${tenant}`, { tenant })),
  );
  const { text } = await operator.get('/metrics');
  t.match(text, 'holdfast_tenant_usage{tenant="shop",limit="leases"} 4\n');
  t.match(text, 'holdfast_tenant_quota{tenant="shop",limit="leases"} 9\n');
  const labels = [...text.matchAll(/_usage\{tenant="(.*?)",limit="leases"/g)].map(
    ([, name]) => name,
  );
  t.strictSame(labels.slice(METRIC_TENANTS_MAX), ['(other)', '(none)']);
});

/** The commands of the runbooks that change something, or need a node's files. */
const REMEDIES = [
  /^(init|guard|snapshot|transfer|quota set|auth issuer set|audit retry)/,
  /^(shard (sync|rejoin)|admin (dis|en|force)|verify --(repair|scrub))/,
];

t.test('the role for an engineer on call can follow every diagnosis of the runbooks', async (t) => {
  const page = readPage('docs/operations/runbooks.md');
  const written = [...codeSpans(page), ...page.split('\n')].flatMap(
    (text) => /^holdfast (.*)/.exec(text)?.[1] ?? [],
  );
  const commands = [...new Set(written)].filter(
    (command) => !REMEDIES.some((each) => each.test(command)),
  );
  t.ok(commands.includes('usage'));
  for (const command of commands) {
    const { status, err } = await holdfast('paged', ...command.split(' '));
    t.equal(status, 0, `${command}: ${err}`);
  }
});
