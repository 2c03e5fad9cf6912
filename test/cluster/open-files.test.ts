/** Callers fill each port of a node that may open few files. It serves on, and recovers. */

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { text as textOf } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { WebSocket } from 'ws';
import { connect } from '../../src/client/connect.js';
import { errorOf } from '../../src/client/connection/reply.js';
import type { HoldfastError } from '../../src/client/errors.js';
import { NodeCall } from '../../src/ops/cluster/node-call.js';
import { ErrorCode } from '../../src/schema/errors.js';
import { OPEN_FILES_LEAST } from '../../src/server/limits.js';
import { decodeHandshake, helloOperation } from '../../src/wire/client/handshake.js';
import { splitAddress } from '../../src/wire/client/transport.js';
import { compiledFile } from '../repo/paths.js';
import { runCli } from './harness/cli.js';
import { Cluster, type ClusterOptions } from './harness/cluster.js';
import { withOpenFiles } from './harness/open-files.js';
import { waitFor } from './harness/wait-for.js';
import { Wire } from './security/wire.js';
import { Sharded } from './shards/sharded.js';

const FILES = OPEN_FILES_LEAST;
/** The callers leave at least this many files to the node. */
const FREE_LEAST = 64;
const TTL_MS = 3_600_000;
const skip = process.platform !== 'linux' && 'needs /proc';

interface Answer {
  readonly status: number;
  readonly text: string;
}

/** One node with few files, and the callers that a test leaves open. */
class Scene {
  private readonly closers: (() => unknown)[] = [];

  constructor(readonly cluster: Cluster) {}

  static async start(t: Test, options: ClusterOptions): Promise<Scene> {
    const nodePrefix = () => withOpenFiles(FILES);
    const scene = new Scene(await Cluster.start({ test: t, nodes: 1, nodePrefix, ...options }));
    t.teardown(() => scene.leave());
    return scene;
  }

  get openFiles(): number {
    return readdirSync(`/proc/${this.cluster.pid(1)}/fd`).length;
  }

  async leave(): Promise<void> {
    await Promise.all(this.closers.splice(0).map((close) => close()));
  }

  async client() {
    const { endpoints, credentials } = this.cluster;
    const client = await connect({ endpoints, ...credentials });
    this.closers.push(() => client.close({ releaseAll: true }));
    return client;
  }

  /** Unlike a client, this does not try again after a refusal. Resolves with its key. */
  async hello(nodeId: number, replaces?: string): Promise<string> {
    const wire = Wire.tcp(this.cluster.endpoint(nodeId), this.cluster.credentials.tls?.ca);
    this.closers.push(wire.close);
    const reply = await wire.call(helloOperation('leaked', undefined, replaces));
    if (reply.code !== ErrorCode.Ok) throw errorOf(reply, false);
    return decodeHandshake(reply)!.connectionKey!;
  }

  /** Sends a request on a new connection, which stays open. A stream resolves at its head. */
  ask(path: string, body?: object): Promise<Answer> {
    const { tls } = this.cluster.credentials;
    const library = tls === undefined ? http : https;
    const agent = new library.Agent({ keepAlive: true, ...tls });
    this.closers.push(() => agent.destroy());
    const options = { agent, method: body ? 'POST' : 'GET' };
    const headers = { 'content-type': 'application/json' };
    return new Promise((resolve, reject) => {
      const url = this.cluster.httpUrl(1) + path;
      const request = library.request(url, { ...options, headers }, (response) => {
        const { statusCode: status = 0 } = response.on('error', () => undefined);
        if (response.headers['content-type'] === 'text/event-stream') resolve({ status, text: '' });
        else textOf(response).then((text) => resolve({ status, text }), reject);
      });
      request.on('error', reject).end(body && JSON.stringify(body));
    });
  }

  async webSocket(): Promise<void> {
    const url = `${this.cluster.httpUrl(1).replace('http', 'ws')}/v1/ws`;
    const socket = new WebSocket(url, { ...this.cluster.credentials.tls });
    this.closers.push(() => socket.on('error', () => undefined).terminate());
    await once(socket, 'open');
  }

  /** Opens a connection that sends only the first byte of a TLS handshake. */
  async stall(address: string): Promise<void> {
    const socket = net.connect(splitAddress(address)).on('error', () => undefined);
    this.closers.push(() => socket.destroy());
    await once(socket, 'connect');
    if (this.cluster.credentials.tls !== undefined) socket.write(Uint8Array.of(0x16));
  }

  cli(t: Test, ...words: string[]) {
    const { credentials, certsDirectory, endpointList } = this.cluster;
    const tls = credentials.tls === undefined ? [] : ['--tls-ca', `${certsDirectory}/ca.crt`];
    return runCli(t, [...words, '--endpoints', endpointList, ...tls]);
  }
}

/** Repeats `open` until it is refused, and resolves with the refusal. */
async function fill(open: (at: number) => Promise<unknown>): Promise<HoldfastError> {
  for (let at = 0; at < FILES; at += 1) {
    const refusal = await open(at).then(
      () => null,
      (error: HoldfastError) => error,
    );
    if (refusal !== null) return refusal;
  }
  throw new Error('nobody was refused');
}

function orThrow({ status, text }: Answer): void {
  if (status !== 200) throw JSON.parse(text).error;
}

const SETUPS: Readonly<Record<string, ClusterOptions>> = {
  'in plain text': { nodeArguments: () => ['--snapshot-entries', '50', '--io-threads', '0'] },
  'with TLS on an I/O thread': {
    tls: 'required',
    nodeArguments: () => ['--snapshot-entries', '50', '--io-threads', '1'],
  },
};

for (const [name, options] of Object.entries(SETUPS)) {
  t.test(`a node whose ports are full serves on, ${name}`, { skip }, async (t) => {
    const scene = await Scene.start(t, options);
    const { cluster } = scene;
    t.match(cluster.output(1), new RegExp(`the limit on open files is ${FILES}, so this node`));
    const idleFiles = scene.openFiles;
    const holder = await scene.client();
    const lease = await holder.acquire('held', { ttlMs: TTL_MS });
    const granted = await scene.ask('/v1/locks/http/acquire', { ttl_ms: TTL_MS });

    const watchRefusal = await fill((at) =>
      holder.watch(`w/${at}`, { snapshot: true })[Symbol.asyncIterator]().next(),
    );
    t.strictSame([watchRefusal.code, watchRefusal.details.field], ['LIMIT', 'connections']);
    await (await scene.client()).withLock('beside-watches', () => undefined);
    const refusal = await fill(() => scene.hello(1));
    t.strictSame([refusal.code, refusal.details.field], ['LIMIT', 'connections']);
    t.match((await fill(() => scene.webSocket())).message, /429/);
    const surplus = await scene.ask('/v1/locks/surplus/acquire', { ttl_ms: TTL_MS });
    t.strictSame([surplus.status, JSON.parse(surplus.text).error.field], [429, 'connections']);
    const ports = [cluster.endpoint(1), cluster.peerEndpoint(1), new URL(cluster.httpUrl(1)).host];
    for (let at = 0; at < FILES; at += 1) await Promise.all(ports.map((to) => scene.stall(to)));
    t.ok(scene.openFiles <= FILES - FREE_LEAST, `${scene.openFiles} files are open`);

    const snapshots = () => cluster.output(1).split('made a snapshot').length;
    for (const before = snapshots(); snapshots() === before; )
      await holder.withLock('work', () => undefined);
    const { lease_id: id } = JSON.parse(granted.text);
    t.equal((await scene.ask(`/v1/leases/${id}/renew`, {})).status, 200, 'a holder can renew');
    t.equal((await scene.ask('/readyz')).status, 200);
    const { text: metrics } = await scene.ask('/metrics');
    t.match(metrics, new RegExp(`^process_max_fds ${FILES}$`, 'm'));
    t.ok(Number(/^process_open_fds (\d+)$/m.exec(metrics)?.[1]) > idleFiles);
    const ends = await Promise.all([
      scene.cli(t, 'status'),
      scene.cli(t, 'admin', 'ls', 'watches'),
      scene.cli(t, 'quota', 'list'),
    ]);
    t.strictSame(
      ends.map(({ status }) => status),
      [0, 0, 0],
      ends.map(({ err }) => err).join(''),
    );
    t.equal(lease.state, 'held');

    await scene.leave();
    await waitFor('the files to be closed', () => scene.openFiles < idleFiles + FREE_LEAST / 2);
    await (await scene.client()).withLock('afterwards', () => undefined);
    await scene.webSocket();
    t.notMatch(cluster.output(1), /EMFILE/);
  });
}

t.test('watches over HTTP leave room for requests and waits', { skip }, async (t) => {
  const scene = await Scene.start(t, {});
  const refusal = await fill((at) => scene.ask(`/v1/locks/${at}/watch`).then(orThrow));
  t.strictSame([refusal.code, Reflect.get(refusal, 'field')], ['OVERLOADED', 'watches']);
  const session = JSON.parse((await scene.ask('/v1/sessions', { ttl_ms: 60_000 })).text);
  const url = `${scene.cluster.httpUrl(1)}/v1/sessions/${session.session_id}/watch`;
  const stream = await fetch(url, { headers: { 'holdfast-session-secret': session.secret } });
  t.equal(stream.status, 200);
  await stream.body?.cancel();

  t.test('the CLI names the cause when its reserve is used up too', async (t) => {
    const endpoint = splitAddress(scene.cluster.endpoint(1));
    await fill(async () => {
      const call = await NodeCall.open(endpoint, TTL_MS);
      t.teardown(() => call.close());
    });
    const { err } = await scene.cli(t, 'admin', 'ls', 'watches');
    t.match(err, /node 1 has reached its limit of \d+ connections/);
  });
});

t.test('a full leader still takes what its followers forward', { skip }, async (t) => {
  const scene = await Scene.start(t, { nodes: 3 });
  const { cluster } = scene;
  const leader = await cluster.leader();
  t.equal((await fill(() => scene.hello(leader))).code, 'LIMIT');
  const url = `${cluster.httpUrl(await cluster.follower())}/v1/locks/forwarded/acquire`;
  const headers = { 'content-type': 'application/json' };
  const body = JSON.stringify({ ttl_ms: TTL_MS });
  t.equal((await fetch(url, { method: 'POST', headers, body })).status, 200);
});

t.test(
  'at a full port, a caller inherits the place of its silent connection',
  { skip },
  async (t) => {
    const scene = await Scene.start(t, {});
    const key = await scene.hello(1);
    await fill(() => scene.hello(1));
    t.ok(await scene.hello(1, '2.1.1'), 'there is a reserve for those whose connection has closed');
    await fill(() => scene.hello(1, '2.1.1'));
    const next = await waitFor('the old one to count as silent', () =>
      scene.hello(1, key).catch(() => null),
    );
    t.not(next, key);
    await t.rejects(scene.hello(1, key), { code: 'LIMIT' }, 'a place is passed on once');
  },
);

t.test('watches of another shard leave connections for renewals', { skip }, async (t) => {
  const shards = await Sharded.start(
    { test: t, nodes: 1, nodePrefix: () => withOpenFiles(FILES) },
    2,
  );
  const scene = new Scene(shards.main);
  t.teardown(() => scene.leave());
  const name = 'far';
  await shards.json('shard', 'move', name, '--to', 's1');
  const { text } = await scene.ask(`/v1/locks/${name}/acquire`, { ttl_ms: TTL_MS });
  t.equal(
    (await fill(() => scene.ask(`/v1/locks/${name}/watch`).then(orThrow))).code,
    'OVERLOADED',
  );
  t.equal((await scene.ask(`/v1/leases/${JSON.parse(text).lease_id}/renew`, {})).status, 200);
});

t.test('a node does not start with too few files', { skip }, async (t) => {
  const { cluster } = await Scene.start(t, {
    nodePrefix: () => withOpenFiles(FILES - 1),
    waitsForLeader: false,
  });
  t.equal(await waitFor('the node to end', () => cluster.lastEnd(1) || null), 'status 78');
  t.match(cluster.output(1), new RegExp(`is ${FILES - 1}, and a node needs at least ${FILES}`));
});

t.test('serve --check says what the limit would mean for a node', { skip }, async (t) => {
  const check = [compiledFile('src/cli/main.ts'), 'serve', '--check', '--data', t.testdir()];
  const under = (limit: number) => {
    const [shell = '', ...words] = withOpenFiles(limit);
    return spawnSync(shell, [...words, process.execPath, ...check], { encoding: 'utf8' });
  };
  const [refused, lowered] = [under(FILES - 1), under(FILES)];
  t.equal(refused.status, 78);
  t.match(refused.stderr, `a node needs at least ${FILES}`);
  t.equal(lowered.status, 0);
  t.match(lowered.stderr, 'so this node admits at most');
});
