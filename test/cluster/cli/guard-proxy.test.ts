/**
 * `holdfast guard proxy` as a process before a small service: what it refuses is told to the
 * cluster, and what becomes of a write that is under way when the process is killed or ended.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { KIND_HEADER, LOCK_HEADER, TOKEN_HEADER } from '../../../src/guards/proxy/fence-headers.js';
import { startCluster } from '../../../src/testing/index.js';
import { HoldingRelay } from '../../guards/holding-relay.js';
import { PlainService } from '../../guards/resources/proxy-resource.js';
import { runPatiently } from '../../guards/run-guard.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli, runCli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';
import { reservePorts } from '../harness/ports.js';
import { waitFor } from '../harness/wait-for.js';

/** Longer than any test: whoever waits for the held answer hangs. */
const UPSTREAM_TIMEOUT = '10m';

/** A service behind a relay that can hold a write. */
async function startService(t: Test) {
  const service = new PlainService();
  await service.start();
  const relay = await HoldingRelay.start(service.port);
  t.teardown(async () => {
    relay.close();
    await service.close();
  });
  const marks = path.join(t.testdir({}), 'marks.sqlite');
  await runPatiently(['migrate', '--sqlite', marks]);
  return { service, relay, marks };
}

/** A running command, and what it said at its start. */
interface Running {
  readonly cli: Cli;
  readonly listen: string;
  readonly quarantined: readonly string[];
  put(lock: string, token: number, body: string): Promise<{ status: number; error: object }>;
}

async function startProxy(
  t: Test,
  { relay, marks }: { relay: { readonly port: number }; marks: string },
  words: readonly string[] = [],
): Promise<Running> {
  const [port = 0] = await reservePorts(1);
  const upstream = `http://127.0.0.1:${relay.port}`;
  const places = ['--upstream', upstream, '--listen', `127.0.0.1:${port}`, '--marks', marks];
  const times = ['--upstream-timeout', UPSTREAM_TIMEOUT];
  const cli = new Cli(t, ['guard', 'proxy', ...places, ...times, '--json', ...words]);
  const line = await waitFor('the proxy to listen', () => /^\{.*\}$/m.exec(cli.out)?.[0]);
  const { listen, quarantined } = JSON.parse(line);
  const put: Running['put'] = async (lock, token, body) => {
    const headers = { [LOCK_HEADER]: encodeURIComponent(lock), [TOKEN_HEADER]: String(token) };
    const response = await fetch(`http://${listen}/value`, { method: 'PUT', headers, body });
    const text = await response.text();
    const error = response.status === 200 ? {} : JSON.parse(text).error;
    return { status: response.status, error };
  };
  return { cli, listen, quarantined, put };
}

t.test('with --report the cluster is told of every stale write, to the last', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  const environment = { HOLDFAST_ENDPOINTS: cluster.endpointList };
  const client = await connect({ endpoints: cluster.endpoints });
  t.teardown(() => client.close({ releaseAll: true }));
  const place = await startService(t);
  const words = ['--report', '--endpoints', cluster.endpointList];
  const { cli, put } = await startProxy(t, place, words);
  const lock = 'jobs/7';
  const a = await client.acquire(lock, { session: null });
  matchExactly(t, await put(lock, a.token, 'by A'), { status: 200 });
  await a.release();
  const b = await client.acquire(lock, { session: null });
  matchExactly(t, await put(lock, b.token, 'by B'), { status: 200 });
  const stale = { code: 'STALE_TOKEN', seen: b.token, offered: a.token };
  for (let at = 0; at < 3; at += 1) {
    matchExactly(t, await put(lock, a.token, 'by A, late'), { status: 410, error: stale });
  }
  t.equal(place.service.values.get('/value'), 'by B');
  // The first is reported at once, the others wait for a second, or for the end.
  cli.signal('SIGTERM');
  const { status, err } = await cli.ended;
  t.equal(status, 0, err);
  t.match(err, `refused a write under ${lock}: token ${a.token}, ${b.token} was seen`);
  await cluster.settled(); // whichever node is asked
  const shown = await runCli(t, ['audit', '--json'], environment);
  const rows = shown.out.trim().split('\n');
  const fenced = rows.map((row) => JSON.parse(row)).filter(({ type }) => type === 'fenced');
  const wanted = { name: lock, cause: 'STALE_TOKEN', asked_by: 'proxy', fencing_token: a.token };
  for (const event of fenced) matchExactly(t, event, { ...wanted, place: b.token });
  t.equal(
    fenced.reduce((sum, { refusals }) => sum + refusals, 0),
    3,
  );
});

t.test('a reader can read but not write', async (t) => {
  const { listen, put } = await startProxy(t, await startService(t));
  const headers = { [LOCK_HEADER]: 'a', [TOKEN_HEADER]: '8', [KIND_HEADER]: 'shared' };
  const send = (method: string) => fetch(`http://${listen}/value`, { method, headers });
  await put('a', 5, 'by the writer');
  t.equal((await send('PUT')).status, 400);
  t.equal(await (await send('GET')).text(), 'by the writer');
  matchExactly(t, await put('a', 5, 'late'), { status: 410, error: { seen: 8 } });
});

t.test('flags set whether a reader may write, and which statuses are final', async (t) => {
  const headers = { [LOCK_HEADER]: 'a', [TOKEN_HEADER]: '8', [KIND_HEADER]: 'shared' };
  const place = await startService(t);
  const answering = createServer((_request, response) => response.writeHead(202).end());
  await once(answering.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void answering.close());
  const relay = answering.address() as AddressInfo;
  const statusWith = async (...words: string[]): Promise<number> => {
    const { cli, listen } = await startProxy(t, { ...place, relay }, words);
    const { status } = await fetch(`http://${listen}/value`, { method: 'POST', headers });
    cli.signal('SIGTERM');
    await cli.ended;
    return status;
  };
  t.equal(await statusWith('--refuse-shared-writes'), 400);
  t.equal(await statusWith('--no-refuse-shared-writes', '--final-statuses', '503,202'), 202);
});

t.test('killed during a write, it starts with that lock in quarantine', async (t) => {
  const place = await startService(t);
  const { service, relay, marks } = place;
  const first = await startProxy(t, place);
  t.same(first.quarantined, []);
  matchExactly(t, await first.put('slow', 40, 'first'), { status: 200 });
  relay.holdFrom('PUT ');
  const cut = t.rejects(first.put('slow', 41, 'by A'), /fetch failed/, 'the caller hears nothing');
  await relay.holds();
  first.cli.signal('SIGKILL');
  await first.cli.ended;
  await cut;

  const second = await startProxy(t, place);
  t.same(second.quarantined, ['slow']);
  const error = { code: 'QUARANTINED', token: 41, what: 'PUT /value', reason: 'restart' };
  matchExactly(t, await second.put('slow', 42, 'by B'), { status: 503, error });
  relay.letGo();
  await waitFor('the write of A to arrive', () => service.values.get('/value') === 'by A');
  matchExactly(t, await second.put('slow', 42, 'by B'), { status: 503, error }, 'not by itself');
  matchExactly(t, await second.put('other', 1, 'x'), { status: 200 }, 'other locks go on');
  const lifted = await runCli(t, ['guard', 'lift', 'slow', '--marks', marks, '--barrier', '42']);
  matchExactly(t, lifted, { status: 0, out: /PUT \/value under token 41 is over/ });
  matchExactly(t, await second.put('slow', 41, 'by A'), { status: 410 });
  matchExactly(t, await second.put('slow', 42, 'by B'), { status: 200 });
  t.equal(service.values.get('/value'), 'by B');
  second.cli.signal('SIGTERM');
  matchExactly(t, await second.cli.ended, { status: 0, err: /lock slow is in quarantine/ });
});

t.test('ended during a write, it ends at once, and the lock is in quarantine', async (t) => {
  const place = await startService(t);
  const first = await startProxy(t, place);
  place.relay.holdFrom('PUT ');
  const cut = t.rejects(first.put('slow', 41, 'by A'), /fetch failed/);
  await place.relay.holds();
  first.cli.signal('SIGTERM');
  const { status, err } = await first.cli.ended;
  t.equal(status, 0, err);
  await cut;
  const second = await startProxy(t, place);
  t.same(second.quarantined, ['slow']);
  const error = { code: 'QUARANTINED', token: 41 };
  matchExactly(t, await second.put('slow', 42, 'by B'), { status: 503, error });
});

t.test('it reports with the verb report alone, and guards when it may not report', async (t) => {
  await using cluster = await startCluster({ auth: true });
  const { endpoints, authToken } = cluster;
  await using root = await connect({ endpoints, authToken });
  const why = { actor: 'test', reason: 'test' };
  await root.auth.grant('guards', { verbs: ['report'], prefix: 'jobs/' }, why);
  await root.auth.setPrincipal('guard', { roles: ['guards'] }, why);
  const tokenFile = path.join(cluster.directory, 'token');
  writeFileSync(tokenFile, 'hf_revoked');
  const words = ['--report', '--endpoints', endpoints.join(), '--auth-token-file', tokenFile];
  const { cli, put } = await startProxy(t, await startService(t), words);
  const refuse = async (lock: string): Promise<void> => {
    matchExactly(t, await put(lock, 9, 'new'), { status: 200 });
    matchExactly(t, await put(lock, 8, 'stale'), { status: 410 });
  };
  await refuse('jobs/1');
  await waitFor('the failure', () => cli.err.includes('jobs/1 was not reported: UNAUTHENTICATED'));
  writeFileSync(tokenFile, (await root.auth.createToken('guard', {}, why)).token);
  await refuse('other');
  await refuse('jobs/2');
  cli.signal('SIGTERM');
  matchExactly(t, await cli.ended, {
    status: 0,
    err: /other was not reported: FORBIDDEN.*verb report/,
  });
  const fenced: unknown[] = [];
  for await (const { events } of root.audit({ from: 'oldest', follows: false })) {
    for (const { type, name, actorName } of events) {
      if (type === 'fenced') fenced.push([name, actorName]);
    }
  }
  t.strictSame(fenced, [['jobs/2', 'guard']]);
});
