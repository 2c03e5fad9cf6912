/** What a port does with new connections: their origin, and its bounds under stalled callers. */

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { text as textOf } from 'node:stream/consumers';
import tls from 'node:tls';
import t, { type Test } from 'tap';
import { Acceptor, type AcceptorOptions } from '../../../src/net/acceptor.js';
import {
  CLOSING_SOCKETS_MAX,
  EARLY_FRAMES_MAX,
  TLS_HANDSHAKES_MAX,
} from '../../../src/net/limits.js';
import { askIdentity } from '../../../src/net/peers/bootstrap-client.js';
import { judgeBackup } from '../../../src/net/peers/membership.js';
import { PeerServer } from '../../../src/net/peers/peer-server.js';
import { fetchManifest } from '../../../src/net/peers/snapshot-client.js';
import { OPEN_POLICY, type PortPolicy } from '../../../src/net/port-policy.js';
import { originOf } from '../../../src/net/socket-origin.js';
import { TcpServer } from '../../../src/net/tcp-server.js';
import { checkNodeCertificate, readTlsFiles } from '../../../src/net/tls/node-certificate.js';
import type { Logger } from '../../../src/observe/logger.js';
import { validFor } from '../../../src/ops/certificates/issue.js';
import { openIoThreads } from '../../../src/server/io-threads.js';
import { SnapshotSender } from '../../../src/storage/snapshots/snapshot-sender.js';
import { decodeReplies } from '../../../src/wire/client/reply-decoder.js';
import { type Pem, TestCa, writePem } from '../../cluster/harness/tls.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { NEEDS_THREADS, startThreads, testBothWays, threadsFor } from './both-ways.js';

const host = '127.0.0.1';
const directory = t.testdir();
const ca = await TestCa.create();
const certificate = await checkNodeCertificate(
  await readTlsFiles(writePem(directory, await ca.node(1))),
  1,
);

function recording(overrides: Partial<PortPolicy>) {
  const refusals: string[] = [];
  const onRefused: PortPolicy['onRefused'] = (_port, refusal) => void refusals.push(refusal);
  return { refusals, policy: { ...OPEN_POLICY, onRefused, ...overrides } };
}

async function dial(
  t: Test,
  port: number,
  bytes?: Uint8Array,
  localAddress = host,
): Promise<net.Socket> {
  const socket = net
    .connect({ host, port, localAddress })
    .on('error', () => undefined)
    .resume();
  t.teardown(() => void socket.destroy());
  await once(socket, 'connect');
  if (bytes !== undefined) socket.write(bytes);
  return socket;
}

async function listen(
  t: Test,
  overrides: Partial<PortPolicy>,
  options: Partial<AcceptorOptions> = {},
) {
  const { refusals, policy } = recording(overrides);
  const served: net.Socket[] = [];
  const serve = (socket: net.Socket): void => {
    socket.resume();
    served.push(socket);
  };
  const base = { port: 'client', policy, connectionsMax: 1_000, serve, farewell: String } as const;
  const acceptor = new Acceptor({ ...base, threads: await threadsFor(t, policy), ...options });
  const server = net.createServer((socket) => acceptor.accept(socket)).listen(0, host);
  await once(server, 'listening');
  t.teardown(() => void server.close());
  const { port } = server.address() as net.AddressInfo;
  const secure = async (pem: Partial<Pem> = {}): Promise<net.Socket> => {
    const count = served.length;
    const socket = tls
      .connect({ host, port, ca: ca.pair.cert, ...pem })
      .on('error', () => undefined);
    t.teardown(() => void socket.destroy());
    return waitFor('the connection', () => served[count]);
  };
  return { acceptor, policy, port, refusals, served, secure };
}

testBothWays('a certificate names a principal or a member, never both', async (t) => {
  const { acceptor, policy, secure } = await listen(t, { certificate, isMember: (id) => id === 2 });
  const anonymous = {
    address: host,
    isTls: true,
    certificateName: null,
    isMember: false,
    nodeId: 0,
  };
  t.strictSame(originOf(await secure()), anonymous);
  const pem = await ca.client('billing', validFor(1));
  const client = await secure(pem);
  const expiryMs = Date.parse(new X509Certificate(pem.cert).validTo);
  matchExactly(t, originOf(client), { ...anonymous, certificateName: 'billing', expiryMs });
  matchExactly(t, originOf(await secure(await ca.node(3))), { ...anonymous, nodeId: 3 });
  const member = await secure(await ca.node(2));
  matchExactly(t, originOf(member), { ...anonymous, nodeId: 2, isMember: true });
  policy.isMember = () => false;
  acceptor.review();
  await waitFor('the removed member to be closed', () => member.destroyed);
  acceptor.closeExpired(expiryMs - 1);
  t.notOk(client.destroyed);
  acceptor.closeExpired(expiryMs);
  t.ok(client.destroyed, 'a connection ends with its client certificate');
});

t.test('with authentication, the peer port takes plain text only over loopback', async (t) => {
  const { acceptor, port, refusals, served } = await listen(
    t,
    { wasAuthEnabled: true },
    { port: 'peer' },
  );
  await dial(t, port);
  await waitFor('the local caller', () => served[0]);
  const remote = Object.defineProperty(new net.Socket(), 'remoteAddress', { value: '192.0.2.1' });
  acceptor.accept(remote);
  t.strictSame([served.length, refusals], [1, ['plain_text']]);
});

testBothWays('a full port closes an unproven connection of the busiest address', async (t) => {
  const { acceptor, port, refusals, served } = await listen(t, {}, { connectionsMax: 12 });
  for (let count = 0; count < 40; count += 1) {
    await dial(t, port, undefined, count === 1 ? '127.0.0.2' : host);
    await waitFor('the connection', () => served[count]);
    if (count === 0) acceptor.prove(served[0]!);
  }
  t.strictSame(
    served.slice(0, 3).map(({ destroyed }) => destroyed),
    [false, false, true],
  );
  t.strictSame(refusals, Array(28).fill('evicted'));
});

t.test('sockets that an I/O thread has yet to close count as open', NEEDS_THREADS, async (t) => {
  const threads = await startThreads(t);
  const { acceptor, refusals } = await listen(t, {}, { connectionsMax: 2, threads });
  const arrived: net.Socket[] = [];
  const server = net.createServer({ pauseOnConnect: true }, (socket) => arrived.push(socket));
  await once(server.listen(0, host), 'listening');
  t.teardown(() => void server.close());
  const count = 2 * CLOSING_SOCKETS_MAX;
  for (let at = 0; at < count; at += 1) await dial(t, (server.address() as net.AddressInfo).port);
  await waitFor('the connections', () => arrived.length === count);
  // Within one tick, no report of the thread is read.
  for (const socket of arrived) acceptor.accept(socket);
  t.equal(threads.connectionCounts[0], 2 + CLOSING_SOCKETS_MAX);
  t.equal(refusals.at(-1), 'full');
  await waitFor('the thread to close them', () => threads.closingCount === 0);
  t.equal(threads.connectionCounts[0], 2);
});

testBothWays('one address gets only its share of connections', async (t) => {
  const { port, refusals, served } = await listen(t, { connectionsPerAddress: 2 });
  const first = await dial(t, port);
  for (const address of [host, host, '127.0.0.2']) await dial(t, port, undefined, address);
  await waitFor('the connections', () => served.length === 3);
  t.strictSame(refusals, ['address_limit']);
  first.destroy();
  await once(served[0]!, 'close');
  await dial(t, port);
  await waitFor('the place to be free again', () => served.length === 4);
});

testBothWays('a silent connection and an unfinished handshake time out', async (t) => {
  const { port, refusals } = await listen(t, { certificate }, { handshakeMs: 20 });
  const sockets = [await dial(t, port), await dial(t, port, Uint8Array.of(0x16, 3))];
  await waitFor('the closes', () => sockets.every(({ destroyed }) => destroyed));
  t.equal(refusals.filter((refusal) => refusal === 'timeout').length, 2);
});

testBothWays(
  'unfinished handshakes are bounded, and a new caller still gets through',
  async (t) => {
    const { port, refusals, secure } = await listen(t, { certificate }, { handshakeMs: 600_000 });
    for (let count = 0; count < TLS_HANDSHAKES_MAX + 5; count += 1) {
      await dial(t, port, Uint8Array.of(0x16));
    }
    await waitFor(
      'the evictions',
      () => refusals.filter((each) => each === 'evicted').length === 5,
    );
    t.ok(originOf(await secure()).isTls);
  },
);

t.test('only a few connections may buffer a large frame before their hello', async (t) => {
  const { refusals, policy } = recording({});
  const handlers = { onOpen: () => undefined, onFrame: () => true, onClose: () => undefined };
  const server = new TcpServer({ host, port: 0, principal: 1, handlers, policy });
  const port = await server.listen();
  t.teardown(() => server.close());
  const frame = Buffer.alloc(10_000);
  frame.writeUInt32BE(500_000);
  for (let count = 0; count < EARLY_FRAMES_MAX + 3; count += 1) await dial(t, port, frame);
  await waitFor('the evictions', () => refusals.length === 3);
  t.strictSame(refusals, Array(3).fill('evicted'));
});

t.test('plain text is refused with a reason, and the message of released clients', async (t) => {
  const { policy } = recording({ certificate, isTlsRequired: true });
  const handlers = { onOpen: () => undefined, onFrame: () => true, onClose: () => undefined };
  const server = new TcpServer({ host, port: 0, principal: 1, handlers, policy });
  const socket = net.connect(await server.listen(), host);
  t.teardown(() => server.close());
  socket.write(Uint8Array.of(0, 0, 0, 3));
  const frame = Buffer.concat(await socket.toArray());
  const [notice] = decodeReplies(frame, 4, frame.length) ?? [];
  t.match(notice?.message, /accepts only TLS/);
  t.strictSame(notice?.fields, [null, 'tls_required']);
});

t.test('the peer port serves a backup client only with permission', async (t) => {
  const { policy } = recording({
    certificate,
    mayBackUp: (origin, token) =>
      origin.certificateName === 'backup' || Buffer.from(token ?? []).toString() === 'good',
  });
  const id = new Uint8Array(16);
  const identity = () => ({ nodeId: 1, diskId: id, bootstrapRecord: null, zone: null });
  const bootstrapRecord = { identity, accept: async () => undefined };
  const server = new PeerServer({
    host,
    port: 0,
    nodeId: 1,
    bootstrapRecord,
    policy,
    onNote: String,
  });
  const address = { host, port: await server.listen() };
  t.teardown(() => server.close());
  const hello = { version: 1, featureLevel: 1, nodeId: 0, clusterId: id, diskId: id };
  const membership = {
    nodeId: 1,
    clusterId: id,
    members: [],
    membersIndex: 0,
    clusterFeatureLevel: 1,
  };
  server.setValidator({ hello, judge: (each) => judgeBackup(each, membership), onMessage: String });
  server.snapshotSender = new SnapshotSender(directory, 0);
  const trusting = { ca: ca.pair.cert };
  const cases = [
    [trusting, undefined, false],
    [trusting, 'bad', false],
    [await ca.client('billing'), undefined, false],
    [null, undefined, false],
    [trusting, 'good', true],
    [null, 'good', true],
    [await ca.client('backup'), undefined, true],
  ] as const;
  for (const [pem, text, isAllowed] of cases) {
    const credentials = { tls: pem, isTlsRequired: false, token: text && Buffer.from(text) };
    const fetched = fetchManifest({ address, hello, leastIndex: 1, isBackup: true, credentials });
    await t.rejects(fetched, isAllowed ? /has no snapshot/ : /may take backups/);
    const isAnswered = await askIdentity(address, undefined, credentials).then(
      Boolean,
      () => false,
    );
    t.equal(isAnswered, isAllowed || pem === null, 'plain-text peers are trusted');
  }
});

testBothWays('an abandoned handshake gives up its place at once', async (t) => {
  const { port, refusals } = await listen(t, { certificate }, { handshakeMs: 600_000 });
  const socket = await dial(t, port, Uint8Array.of(0x16, 3));
  await once(socket.end(), 'close');
  t.notOk(refusals.includes('timeout'));
});

t.test('a thread sends its last TLS writes before it stops', NEEDS_THREADS, async (t) => {
  const threads = await startThreads(t, { policy: { ...OPEN_POLICY, certificate } });
  const { port, served } = await listen(t, { certificate }, { threads });
  const received = textOf(tls.connect({ host, port, ca: ca.pair.cert }));
  const socket = await waitFor('the connection', () => served[0]);
  for (const part of ['last', ' words']) socket.write(part);
  socket.destroy();
  await threads.close();
  t.equal(await received, 'last words');
});

t.test('by default few TLS sockets share the main thread with peers', NEEDS_THREADS, async (t) => {
  const logger = { info: () => undefined } as unknown as Logger;
  const open = (policy: PortPolicy, cores: number) =>
    openIoThreads('auto', policy, logger, (reason) => t.fail(reason), cores);
  t.equal(await open(OPEN_POLICY, 2), null, 'a small machine without TLS has no thread');
  for (const [cores, kept] of [
    [2, 256],
    [4, 32],
  ] as const) {
    const threads = await open({ ...OPEN_POLICY, certificate }, cores);
    t.teardown(() => threads?.close());
    const { served, secure } = await listen(t, { certificate }, { threads, handshakeMs: 600_000 });
    await Promise.all(Array.from({ length: kept + 20 }, () => secure()));
    await waitFor('all handshakes', () => served.length === kept + 20);
    t.equal(served.filter((socket) => socket instanceof tls.TLSSocket).length, kept);
  }
});
