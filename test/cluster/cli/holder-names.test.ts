/** Errors, commands and HTTP name the process and the principal behind a holder or waiter. */
import { hostname } from 'node:os';
import { inspect } from 'node:util';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Commands } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';
import { Wire } from '../security/wire.js';

const cluster = await Cluster.start({ nodes: 3, test: t });
const { endpoints } = cluster;
const why = { actor: 'test', reason: 'a test' };
const run = async (...words: string[]) => (await runInProcess(words, cluster.endpointList)).out;

t.test('a holder and a waiter have the names of their processes, on every node', async (t) => {
  await using billing = await connect({ endpoints, clientName: 'billing-worker' });
  await using other = await connect({ endpoints });
  const lease = await billing.acquire('jobs/a');
  const held = `is held by "billing-worker" with token ${lease.token}`;
  await t.rejects(other.acquire('jobs/a', { waitMs: 0 }), { message: `the lock ${held}` });
  await t.rejects(other.acquireAll(['jobs/free', 'jobs/a'], { waitMs: 50 }), {
    code: 'WAIT_TIMEOUT',
    message: new RegExp(
      `^the wait for jobs/free and 1 more timed out after \\d+ ms: "jobs/a" ${held}$`,
    ),
  });
  void other.acquire('jobs/a', { waitMs: 600_000 }).catch(() => undefined);
  await waitFor('the waiter', async () => (await billing.get('jobs/a')).waiters === 1);
  const own = `${hostname().slice(0, 50)}`;
  for (const command of ['get', 'explain']) {
    const out = await run(command, 'jobs/a');
    t.match(out, /holder.* "?billing-worker/, command);
    t.match(out, new RegExp(`1\\. queued with revision \\d+  ${own}.* pid ${process.pid}\\n`));
  }
  t.match(await run('ls'), /jobs\/a .* billing-worker\n/);
  const url = `${cluster.httpUrl(await cluster.follower())}/v1/locks/jobs%2Fa`;
  matchExactly(t, await (await fetch(url)).json(), { holder: { client: 'billing-worker' } });
  t.match(
    inspect(lease),
    /^Lease \{\s+name: 'jobs\/a',\s+token: \d+,\s+mode: 'exclusive',\s+state: 'held'/,
  );
  t.notMatch(inspect(lease, { showHidden: true }), lease.leaseId);
});

t.test('get --json shows metadata that is not UTF-8 without loss', async (t) => {
  await using client = await connect({ endpoints });
  await client.acquire('bytes', { metadata: Uint8Array.of(0xff, 0xfe, 1) });
  t.equal(JSON.parse(await run('get', 'bytes', '--json')).holder.metadata_base64, '//4B');
});

t.test('another principal’s names need a verb, and a quota says its value', async (t) => {
  await using admin = await connect({ endpoints });
  await admin.auth.grant('jobs', { verbs: ['lock'], prefix: 'jobs/' }, why);
  const tokens: Record<string, string> = {};
  for (const [name, role] of Object.entries({ root: 'admin', a: 'jobs', b: 'jobs' })) {
    await admin.auth.setPrincipal(name, { roles: [role] }, why);
    tokens[name] = (await admin.auth.createToken(name, {}, why)).token;
  }
  await admin.auth.enable({}, why);
  const as = (name: string) =>
    connect({
      endpoints,
      authToken: tokens[name]!,
      clientName: `${name}-process`,
      deadlineMs: 60_000,
    });
  await using root = await as('root');
  await using a = await as('a');
  await using b = await as('b');
  const { token } = await a.acquire('jobs/b');
  for (const client of [root, a]) {
    matchExactly(t, (await client.get('jobs/b')).holder, {
      client: 'a-process',
      principalName: 'a',
    });
  }
  const { client, principalName } = (await b.get('jobs/b')).holder!;
  t.strictSame([client, principalName], [undefined, undefined]);
  for (const waitMs of [0, 50]) {
    const unnamed = new RegExp(`is held with token ${token}$`);
    await t.rejects(b.acquire('jobs/b', { waitMs }), { message: unnamed });
    await t.rejects(root.acquire('jobs/b', { waitMs }), { message: /"a-process" \(principal a\)/ });
  }
  // The client would retry these refusals until its deadline, so they are read from the wire.
  cluster.credentials = { authToken: () => tokens['root']! };
  const leader = cluster.endpoint(await cluster.leader());
  const open = () => {
    const wire = Wire.tcp(leader);
    t.teardown(() => wire.close());
    return wire;
  };
  const wire = open();
  await wire.hello(tokens['b']!);
  await root.quotas.set({ scope: 'principal', subject: 'b' }, { rate: 0 }, why);
  const acquire = operationOf(Commands.Acquire, { name: 'jobs/c' }, { request: 'c' });
  matchExactly(t, await wire.call(acquire), {
    code: ErrorCode.Limit,
    message: 'the principal b has reached its limit of 0 requests a second',
  });
  await root.quotas.set({ scope: 'principal', subject: 'b' }, { connections: 0 }, why);
  matchExactly(t, await open().hello(tokens['b']!), {
    code: ErrorCode.Limit,
    message: /limit of 0 connections/,
  });
});
