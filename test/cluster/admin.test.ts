/**
 * A forced release on real nodes, by every way in: what the old holder, the next in line, watches,
 * the audit stream, metrics and explain are told; and over the death of the leader.
 */

import { once } from 'node:events';
import net from 'node:net';
import t from 'tap';
import { connect, type LockEvent } from '../../src/client/index.js';
import { splitAddress } from '../../src/wire/client/transport.js';
import { matchExactly } from '../repo/match-exactly.js';
import { runCli } from './harness/cli.js';
import { runInProcess } from './harness/cli-in-process.js';
import { Cluster } from './harness/cluster.js';
import { HttpClient } from './harness/http-client.js';
import { waitFor } from './harness/wait-for.js';

const SAID = { actor: 'ops@bastion', reason: 'ticket 812' };
const LOCK = 'ops/a';
/** Of a lease that learns of its end from its next background renewal, which the test waits for. */
const RENEWED_TTL_MS = 15_000;

const cluster = await Cluster.start({ test: t, nodes: 3 });
const environment = { HOLDFAST_ENDPOINTS: cluster.endpointList };
const run = (words: readonly string[]) => runInProcess(words, cluster.endpointList);
const holder = await connect({ endpoints: cluster.endpoints });
const operator = await connect({ endpoints: cluster.endpoints });
const http = new HttpClient();
const events: LockEvent[] = [];
t.teardown(async () => {
  http.close();
  await Promise.all([holder.close({ releaseAll: true }), operator.close({ releaseAll: true })]);
});

/** Follows every event of the cluster from the first on. */
async function follow(): Promise<void> {
  for await (const item of operator.watchPrefix('', { fromRevision: 1 })) {
    if (item.type !== 'snapshot' && item.type !== 'progress') events.push(item);
  }
}
void follow().catch(() => undefined); // closed with its client

function told(type: string, cause: string | null = null) {
  return waitFor(`an event ${type} ${cause}`, () => {
    return events.find((each) => each.type === type && each.cause === cause) ?? null;
  });
}

/** An order over HTTP at a node that does not lead. */
async function order(path: string, body: object, key: string) {
  const leader = await cluster.leader();
  const follower = cluster.runningIds.find((nodeId) => nodeId !== leader) ?? 0;
  const url = `${cluster.httpUrl(follower)}/v1/admin/${path}`;
  return http.post(url, { ...SAID, ...body }, { 'idempotency-key': key });
}

t.test('a forced release shows everywhere, and hands over at once', async (t) => {
  const a = await holder.acquire(LOCK, { session: null, ttlMs: 600_000, metadata: 'worker-7' });
  const waiting = operator.acquire(LOCK, { waitMs: 60_000, ttlMs: RENEWED_TTL_MS });
  await told('queued');
  const wrong = ['--token', String(a.token + 1_000), '--reason', 'a slip', '--actor', 'typist'];
  const refused = await runCli(t, ['admin', 'force-release', LOCK, ...wrong], environment);
  t.equal(refused.status, 1);
  t.match(refused.err, /CONFLICT: another lease is meant: .*"worker-7" with token \d+; look again/);
  matchExactly(t, await told('refused', 'CONFLICT'), { name: LOCK, principal: 1 });

  const token = { fencing_token: a.token };
  const forced = await order('locks/ops%2Fa/force-release', token, 'force-a');
  t.equal(forced.status, 200, forced.text);
  const barrier = forced.json.barrier_token;
  const b = await waiting;
  t.equal(b.token, barrier + 1, 'the next in line is granted right above the barrier');
  matchExactly(t, await told('ended', 'forced'), { token: a.token, revision: barrier });
  await t.rejects(a.renew(), { code: 'STALE_LEASE', details: { leaseEnd: 'forced' } });
  t.equal(a.state, 'lost');
  t.equal(a.signal.aborted, true);

  const shell = await run(['explain', LOCK]);
  t.match(shell.out, /^ops\/a: held/);
  t.match(shell.out, /Writes are safe only if the protected resource checks the fencing token\./);
  const forcedBefore = `the lease before the present one, token ${a.token}, was ended by force`;
  t.match(
    shell.out,
    new RegExp(`${forcedBefore} .* ops@bastion \\(principal 1, force_release`, 'i'),
  );
  const again = ['--token', String(b.token), '--reason', 'again', '--request', 'cli-1', '--json'];
  const words = ['admin', 'force-release', LOCK, ...again];
  const first = await runCli(t, words, environment);
  const second = await run(words);
  t.equal(first.status, 0, first.err);
  t.equal(second.out, first.out, 'asked again under the same name: the same barrier');
  const { barrier_token: next, next: command } = JSON.parse(first.out);
  t.equal(command, `holdfast guard raise ops/a --token ${next}`);
  await waitFor('a session to find that its lease was ended', () => b.state === 'lost');
  matchExactly(t, b.signal.reason, { code: 'STALE_LEASE', details: { leaseEnd: 'forced' } });
  const explanation = await operator.explain({ name: LOCK });
  t.equal(explanation.cause, 'free_forced');
  t.match(explanation.says.join(' '), /by \S+@\S+ \(principal 1, force_release\): again/);
});

t.test('a disabled prefix refuses new acquires, and says by which rule', async (t) => {
  const disabled = await order('disable', { prefix: 'ops/' }, 'disable');
  const { revision } = disabled.json;
  const asked = holder.acquire('ops/new', { session: null, requestId: 'early', waitMs: 0 });
  await t.rejects(asked, { code: 'DISABLED', details: { revision } });
  const { disabled: rule } = await operator.get('ops/new');
  matchExactly(t, rule, { ...SAID, name: 'ops/', isPrefix: true, revision });
  const why = await operator.explain({ request: 'early' });
  matchExactly(t, why, { name: null, cause: 'refused_disabled' });
  t.match(why.says.join(' '), /lock under "ops\/" was disabled .*, by ops@bastion/);
  const lock = await runCli(t, ['lock', 'ops/new', '--', 'true'], environment);
  t.equal(lock.status, 75, lock.err);
  const shown = await run(['get', 'ops/new']);
  t.match(
    shown.out,
    /disabled {2}since revision \d+ \(names that start with ops\/\) by ops@bastion: ticket 812/,
  );
  matchExactly(t, await told('disabled'), { name: 'ops/', place: 1, revision });
});

t.test('a session that is ended takes its leases with it', async (t) => {
  const session = await holder.openSession({ ttlMs: 600_000 });
  const lease = await holder.acquire('other/a', { session, ttlMs: 600_000 });
  const expired = await order(`sessions/${session.id}/expire`, {}, 'expire');
  t.equal(expired.status, 200, expired.text);
  matchExactly(t, await told('expelled', 'forced'), { name: '', revision: expired.json.revision });
  await t.rejects(lease.renew(), { code: 'STALE_LEASE', details: { leaseEnd: 'forced' } });
  const gone = ['admin', 'expire-session', session.id, '--reason', 'again'];
  t.equal((await run(gone)).status, 70);
});

t.test('I6: a leader killed between two attempts of one id leaves one barrier', async (t) => {
  const lease = await holder.acquire('kill/a', { session: null, ttlMs: 600_000 });
  const force = () => {
    const named = { ...SAID, requestId: 'over-a-kill' };
    return operator.admin.forceRelease('kill/a', { token: lease.token }, named);
  };
  const first = await force();
  const leader = await cluster.leader();
  const later = await holder.acquire('kill/a', { session: null, ttlMs: 600_000 });
  await cluster.kill(leader);
  t.same(await force(), first, 'the same result from the next leader');
  t.equal((await operator.get('kill/a')).holder?.token, later.token, 'nobody else was removed');
  await cluster.restart(leader);
  await cluster.settled();
});

t.test('guards report, metrics count, the audit stream has it all with who and why', async (t) => {
  const report = { token: 3, mark: 4, refusals: 5, guard: 'redis' };
  const named = { requestId: 'report-1' };
  const { revision } = await operator.admin.reportRefusal(LOCK, report, named);
  t.same(await operator.admin.reportRefusal(LOCK, report, named), { revision });
  await cluster.settled();
  for (const nodeId of cluster.nodeIds) {
    const { text } = await http.get(`${cluster.httpUrl(nodeId)}/metrics`);
    t.match(text, /^holdfast_fencing_refusals_total 5$/m, 'once, on every node');
    t.match(text, /^holdfast_leases_ended_total\{cause="forced"\} 4$/m);
    t.match(text, /^holdfast_disabled_rules 1$/m);
    t.match(text, /^holdfast_operations_total\{operation="force_release",code="CONFLICT"\} 1$/m);
  }
  const shown = await run(['audit', '--json']);
  const rows = shown.out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const asked = rows.filter(({ asked_by: by }) => by !== null);
  t.same(
    asked.map(({ type, cause, command, name }) => [type, cause, command, name]),
    [
      ['refused', 'CONFLICT', 'force_release', LOCK],
      ['ended', 'forced', 'force_release', LOCK],
      ['granted', null, 'force_release', LOCK],
      ['ended', 'forced', 'force_release', LOCK],
      ['disabled', null, 'disable', 'ops/'],
      ['ended', 'forced', 'expire_session', 'other/a'],
      ['expelled', 'forced', 'expire_session', ''],
      ['refused', 'SESSION_EXPIRED', 'expire_session', ''],
      ['ended', 'forced', 'force_release', 'kill/a'],
      ['fenced', 'STALE_TOKEN', 'report_refusal', LOCK],
    ],
  );
  matchExactly(t, asked[0], { asked_by: 'typist', reason: 'a slip', revision: Number });
  matchExactly(t, asked.at(-1), { asked_by: 'redis', refusals: 5, fencing_token: 3, place: 4 });
  t.ok(asked.slice(1, 3).every(({ reason }) => reason === SAID.reason));
  const verified = await run(['verify']);
  t.equal(verified.status, 0, verified.out + verified.err);
});

t.test('a transfer whose reply is lost still names the former leader', async (t) => {
  await cluster.settled();
  const previous = await cluster.leader();
  const target = (previous % 3) + 1;
  // After the handshake, the first connection loses its replies, and ends with the term.
  let isFirst = true;
  const tunnel = net.createServer((near) => {
    const far = net.connect(splitAddress(cluster.endpoint(previous)));
    for (const socket of [near, far]) socket.on('error', () => undefined);
    near.on('close', () => far.destroy()).pipe(far);
    if (!isFirst) return void far.pipe(near);
    isFirst = false;
    far.once('data', (hello) => {
      near.write(hello);
      far.once('data', () => {
        const isOver = async () => (await cluster.leader()) !== previous;
        void waitFor('the election', isOver).finally(() => near.destroy());
      });
    });
  });
  await once(tunnel.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void tunnel.close());
  const endpoint = `127.0.0.1:${(tunnel.address() as net.AddressInfo).port}`;
  const { out } = await runInProcess(['transfer', `${target}`, '--json'], endpoint);
  t.strictSame(JSON.parse(out), { leader: target, previous });
});
