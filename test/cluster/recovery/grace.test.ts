/** The grace period of a restored cluster shows everywhere, and an operator can shorten it. */
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { HttpClient } from '../harness/http-client.js';
import { json, memberArguments, scratch, startRestored } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const HOUR_MS = 3_600_000;
const WHY = { actor: 'ops', reason: 'workers are stopped' };
const GRACE = /nothing is granted for another (1h\d+m|2h), the grace period of a restore/;

const directory = scratch(t);
const [backup, restored] = [path.join(directory, 'backup'), path.join(directory, 'restored')];
const old = await Cluster.start({ test: t, nodes: 1 });
await json('backup', '--to', backup, '--endpoints', old.endpointList);
await old.close();
await json('restore', '--from', backup, '--to', restored, ...memberArguments(1));
const cluster = await startRestored(t, 1, () => path.join(restored, 'node-1'));
const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
const http = new HttpClient();
t.teardown(() => http.close());
t.teardown(() => client.close({ releaseAll: true }));
const url = cluster.httpUrl(1);
await http.learn(url);

await client.admin.shortenGrace(2 * HOUR_MS, WHY);

const run = (...words: string[]) => runInProcess(words, cluster.endpointList);
const shorten = (time: string) => run('admin', 'shorten-grace', time, '--reason', WHY.reason);

async function metricSeconds(): Promise<number> {
  const { text } = await http.get(`${url}/metrics`);
  return Number(/^holdfast_restore_grace_seconds\S* (\S+)$/m.exec(text)?.[1]);
}

t.test('status, get, explain, lock and the metrics show the grace period', async (t) => {
  const status = await run('status');
  t.equal(status.status, 0);
  t.match(status.out, GRACE);
  t.match((await run('get', 'a')).out, GRACE);
  t.match((await run('explain', 'a')).out, /the end of the grace period in (2h|(1h)?\d+m)/);
  for (const wait of ['0', '1ms']) {
    const refused = await run('lock', 'a', '--wait', wait, '--', 'true');
    t.equal(refused.status, 75);
    t.match(refused.err, GRACE);
  }
  const shown = [
    JSON.parse((await run('status', '--json')).out).grace_ms_left,
    JSON.parse((await run('get', 'a', '--json')).out).grace_ms_left,
    (await http.get(`${url}/v1/cluster/status`)).json.grace_ms_left,
    (await http.get(`${url}/v1/locks/a`)).json.grace_ms_left,
    (await client.get('a')).graceMsLeft,
    (await metricSeconds()) * 1_000,
  ];
  for (const ms of shown) t.ok(ms > HOUR_MS && ms <= 2 * HOUR_MS, `${ms} ms are left`);
});

t.test('it is shortened and ended', async (t) => {
  const waiter = client.acquire('a', { waitMs: HOUR_MS });
  await waitFor('the waiter', async () => (await client.get('a')).waiters === 1);
  t.equal((await run('admin', 'shorten-grace', '0')).status, 64, 'a reason is required');
  t.match((await shorten('30')).err, /TIME.*not '30'/);
  const longer = await shorten('3h');
  t.match(longer.out, /^the grace period ends in \w+ already; nothing was changed\n$/);
  t.equal(longer.err, '');

  t.equal((await client.admin.shortenGrace(HOUR_MS, WHY)).graceMsLeft, HOUR_MS);
  const body = { ...WHY, grace_ms: HOUR_MS / 2 };
  const halved = await http.post(`${url}/v1/admin/shorten-grace`, body);
  t.equal(halved.json.grace_ms_left, HOUR_MS / 2);
  await cluster.restart(1);
  await cluster.leader();
  t.ok(((await client.get('a')).graceMsLeft ?? HOUR_MS) <= HOUR_MS / 2, 'a restart keeps it');

  const ended = await shorten('0');
  t.match(ended.out, /^the grace period has ended, revision \d+\n$/);
  t.match(ended.err, /warning: Holders from before the restore may still believe/);
  t.ok((await waiter).token > 2 ** 40, 'the waiter is granted');
  t.equal((await shorten('0')).out, 'there is no grace period; nothing was changed\n');
  t.equal(await metricSeconds(), 0);
  t.notMatch((await run('status')).out + (await run('get', 'a')).out, /grace/);
});

t.test('each change is in the audit stream, which verifies', async (t) => {
  const lines = (await run('audit', '--json')).out.trim().split('\n');
  const events = lines.map((line) => JSON.parse(line)).filter(({ type }) => type === 'grace');
  t.strictSame(
    events.map(({ command, reason, grace_ms_left }) => [command, reason, grace_ms_left]),
    [2 * HOUR_MS, HOUR_MS, HOUR_MS / 2, 0].map((ms) => ['shorten_grace', WHY.reason, ms]),
  );
  t.match((await run('audit')).out, /the grace period was cut to 30m.*was ended/s);
  t.match((await run('verify')).out, /\nno fault/);
});
