/** An encrypted node in service: history, scrub, backup, restore, joining, logs and `dev`. */
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { filesContaining, hashesOf } from '../../unit/storage/encryption/disk-contents.js';
import { flipAt } from '../../unit/storage/scrub/scrub-fixture.js';
import { runCli } from '../harness/cli.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL } from '../harness/compact.js';
import { readyLines, startDev } from '../harness/dev-run.js';
import { joiningWords, runMember } from '../harness/member-cli.js';
import { reserveBasePort } from '../harness/ports.js';
import { endWait, json, memberArguments, scratch } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const MARK = 'payroll';
const TRACEPARENT = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
const directory = scratch(t);
const place = (name: string): string => path.join(directory, name);
const keyFlag = (name: string): string[] => ['--encryption-key-file', place(name)];
const { key_fingerprint: fingerprint } = await json('key', 'generate', place('a'));
await json('key', 'generate', place('b'));

/** A collector that keeps what it is sent and refuses it, which makes the node log its URL. */
async function startCollector(t: Test) {
  const bodies: Buffer[] = [];
  const server = http.createServer((request, response) => {
    request.on('data', (part: Buffer) => bodies.push(part));
    request.on('end', () => response.writeHead(400).end());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://user:${MARK}@127.0.0.1:${port}`,
    sent: () => Buffer.concat(bodies).toString(),
  };
}

const collector = await startCollector(t);
const cluster = await Cluster.start({
  test: t,
  nodes: 1,
  logLevel: 'debug',
  nodeArguments: () => [...NO_LOG_TAIL, '--redact-names', '--otlp-endpoint', collector.url],
  nodeEnvironment: (nodeId) => ({ HOLDFAST_ENCRYPTION_KEY_FILE: place(nodeId === 1 ? 'a' : 'b') }),
});
const endpoints = ['--endpoints', cluster.endpointList];

async function post(route: string, body: object): Promise<Record<string, string>> {
  const headers = { 'content-type': 'application/json', traceparent: TRACEPARENT };
  const init = { method: 'POST', headers, body: JSON.stringify(body) };
  return (await fetch(cluster.httpUrl(1) + route, init)).json() as Promise<Record<string, string>>;
}

const session = await post('/v1/sessions', { ttl_ms: 600_000 });
const grant = await post(`/v1/locks/${MARK}-held/acquire`, {
  ttl_ms: 600_000,
  metadata: `${MARK}-host`,
});
const ids = [grant['lease_id']!, session['secret']!];
const SECRETS = [MARK, ...ids, ...ids.map((id) => Buffer.from(id, 'hex'))];

t.test('logs and spans hold no name, metadata, lease id, secret, password or key', async (t) => {
  await post(`/v1/locks/${MARK}-held/acquire`, { ttl_ms: `${MARK}-bad` });
  await waitFor('the refused spans', () => cluster.output(1).includes('does not take spans'));
  t.match(collector.sent(), /holdfast\.operation/);
  const key = fs.readFileSync(place('a'), 'utf8').trim();
  const all = cluster.output(1) + collector.sent();
  t.strictSame(
    [MARK, ...ids, key].filter((text) => all.includes(text)),
    [],
  );
  const metrics = await (await fetch(`${cluster.httpUrl(1)}/metrics`)).text();
  t.match(metrics, `holdfast_encrypted{key_fingerprint="${fingerprint}"} 1`);
  t.match(metrics, /^holdfast_unencrypted_files 0$/m);
});

t.test('the audit stream and the scrub read encrypted history', async (t) => {
  const before = await runInProcess(['audit', '--json', ...endpoints]);
  t.match(before.out, `${MARK}-held`);
  await compact(cluster);
  await compact(cluster);
  await cluster.kill(1);
  const data = cluster.dataDirectory(1);
  const redactionKey = fs.readFileSync(path.join(data, 'redaction.key'), 'utf8');
  t.ok(fs.readdirSync(path.join(data, 'history')).length > 1);
  t.strictSame(filesContaining(data, ...SECRETS), []);
  await cluster.restart(1);
  await cluster.leader();
  t.equal(fs.readFileSync(path.join(data, 'redaction.key'), 'utf8'), redactionKey);
  const after = await runInProcess(['audit', '--json', ...endpoints]);
  t.equal(after.out.slice(0, before.out.length), before.out);
  await post('/v1/cluster/scrub', {});
  await waitFor('the scrub', () => cluster.output(1).includes('checked the disk'));
  t.match(cluster.output(1), /"snapshots":[1-9].*"faults":0.*checked the disk/);
});

t.test('a backup is encrypted or refused, and restores with its key', async (t) => {
  const backup = place('backup');
  const forgotten = await runInProcess(['backup', '--to', backup, ...endpoints]);
  matchExactly(t, forgotten, { status: 78, err: /KEY_MISSING.*--encryption-key-file/ });
  t.strictSame(fs.readdirSync(directory), ['a', 'b']);
  await json('snapshot', ...endpoints);
  matchExactly(t, await json('backup', '--to', backup, ...keyFlag('a'), ...endpoints), {
    key_fingerprint: fingerprint,
  });
  t.strictSame(filesContaining(backup, ...SECRETS), []);

  const before = hashesOf(backup);
  const restore = [
    'restore',
    '--from',
    backup,
    '--to',
    place('new'),
    '--copy',
    '--reason',
    MARK,
    ...memberArguments(1),
  ];
  for (const words of [['verify', '--backup', backup], restore]) {
    matchExactly(t, await runInProcess(words), { status: 78, err: /KEY_MISSING/ });
    matchExactly(t, await runInProcess([...words, ...keyFlag('b')]), {
      status: 78,
      err: /KEY_WRONG/,
    });
  }
  t.strictSame(hashesOf(backup), before);
  await json(...restore, ...keyFlag('b'), '--previous-encryption-key-file', place('a'));
  t.strictSame(filesContaining(place('new'), MARK), []);
  const restored = await Cluster.start({
    test: t,
    nodes: 1,
    nodeArguments: () => keyFlag('b'),
    prepareDirectory: (_, parent) => fs.renameSync(place('new/node-1'), path.join(parent, 'data')),
  });
  await endWait(restored);
  const client = await connect({ endpoints: restored.endpoints, deadlineMs: 60_000 });
  const lease = await client.acquire(`${MARK}-held`, { waitMs: 60_000 });
  t.ok(lease.token > Number(grant['fencing_token']));
  await client.close({ releaseAll: true });

  const verify = ['verify', '--backup', backup, ...keyFlag('a')];
  t.equal((await runInProcess(verify)).status, 0);
  flipAt(path.join(backup, 'chunk-000000'), 50);
  matchExactly(t, await runInProcess(verify), {
    status: 74,
    out: /chunk-000000: has a wrong auth/,
  });
  fs.rmSync(path.join(backup, 'KEYS'));
  matchExactly(t, await runInProcess(verify), { status: 74, out: /KEYS: is missing/ });
});

t.test('a node with another key joins from a snapshot', async (t) => {
  await compact(cluster);
  await runMember(cluster, 'add', '2', ...joiningWords(await cluster.join(2)));
  await cluster.settled();
  t.equal((await cluster.status(2)).counters['snapshots_installed'], 1);
  t.equal((await runInProcess(['verify'], cluster.endpointList)).status, 0);
  await cluster.kill(2);
  t.strictSame(filesContaining(cluster.dataDirectory(2), ...SECRETS), []);
  await cluster.kill(1);
});

t.test('dev --encrypt needs no preparation, and without the key a node says so', async (t) => {
  const [data, port] = [place('dev'), await reserveBasePort()];
  for (const flags of [['--nodes', '1', '--encrypt'], []]) {
    const dev = await startDev(t, data, port, [...flags, '--http-engine', 'node']);
    t.equal(readyLines(dev).length, 1, dev.err);
    dev.signal('SIGTERM');
    await dev.ended;
  }
  const verify = ['verify', '--folder', path.join(data, 'node-1'), ...keyFlag('dev/master.key')];
  t.match((await runInProcess(verify)).out, /encrypted {2}with the key \w{16}; 0 plain files/);
  fs.rmSync(place('dev/master.key'));
  const again = [
    'dev',
    '--encrypt',
    '--data',
    data,
    '--base-port',
    String(port),
    '--http-engine',
    'node',
  ];
  matchExactly(t, await runCli(t, again), { status: 78, err: /has no master key/ });
});
