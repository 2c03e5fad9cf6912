/** The sockets of a relay: the bytes at the follower, and the caller's origin at the leader. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { Acceptor } from '../../../src/net/acceptor.js';
import { checksum } from '../../../src/net/peers/peer-socket.js';
import { OPEN_POLICY, type PortPolicy } from '../../../src/net/port-policy.js';
import { relayedOrigin } from '../../../src/net/relay/relayed-origin.js';
import { originOf, type SocketOrigin, setOrigin } from '../../../src/net/socket-origin.js';
import { TcpServer } from '../../../src/net/tcp-server.js';
import type { Connection } from '../../../src/replica/connections/connection.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import { decodeRelayHello, encodeRelayHello } from '../../../src/wire/peer/relay-hello.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { testBothWays, threadsFor } from './both-ways.js';

const host = '127.0.0.1';

testBothWays('a relay stops reading for a slow reader, and loses no byte', async (t) => {
  const leaders = net.createServer().listen(0, host);
  await once(leaders, 'listening');
  t.teardown(() => void leaders.close());
  const hop = net.connect((leaders.address() as net.AddressInfo).port, host);
  const [leader] = (await once(leaders, 'connection')) as [net.Socket];
  const seen: string[] = [];
  const onFrame = (connection: Connection): boolean => {
    connection.hasHandshake = true;
    const events = { onAccepted: () => link.start(), onEnd: () => seen.push('end') };
    const link: { start(): void } = connection.transport.relay!(1, events);
    return true;
  };
  const handlers = { onOpen: () => undefined, onFrame, onClose: () => seen.push('handed over') };
  const threads = await threadsFor(t);
  const follower = new TcpServer({
    host,
    port: 0,
    principal: 1,
    handlers,
    threads,
    dialRelay: async () => hop,
  });
  const client = net.connect(await follower.listen(), host);
  client.write(Uint8Array.of(0, 0, 0, 1, 0));
  await waitFor('the relay', () => seen.length > 0);

  const bytes = randomBytes(32 << 20);
  client.write(bytes);
  leader.write(bytes);
  await waitFor('both directions to stall', () => hop.isPaused() && hop.writableLength > 0);
  t.ok(hop.readableLength + hop.writableLength < 1 << 20);
  const received = Promise.all([buffer(client), buffer(leader)]);
  await waitFor('all bytes', () => client.bytesRead + leader.bytesRead === 2 * bytes.length);
  await follower.close();
  t.strictSame(
    (await received).map((each) => each.equals(bytes)),
    [true, true],
  );
  t.strictSame(seen, ['handed over', 'end']);
});

const chainOf = (id: string) => ({ caKeys: ['ca'], revocationIds: [id], expiryMs: 2e12 });
const PLAIN = { address: '10.0.0.9', isTls: false, certificateName: null };
const CALLER = {
  ...PLAIN,
  isTls: true,
  certificateName: 'billing',
  expiryMs: 2e12,
  chain: chainOf('caller'),
};
const FOLLOWER: SocketOrigin = {
  ...PLAIN,
  address: host,
  isTls: true,
  isMember: true,
  nodeId: 2,
  chain: chainOf('follower'),
};

t.test('the handshake carries the caller, but not that it is a node', async (t) => {
  const id = new Uint8Array(16);
  const hello = { version: 1, featureLevel: 11, nodeId: 2, clusterId: id, diskId: id };
  const sent = (caller: object) => {
    const out = new OutBuffer();
    encodeRelayHello(out, { hello, caller: { ...PLAIN, ...caller } }, checksum);
    return decodeRelayHello(out.bytes, 8, out.length)?.caller;
  };
  t.strictSame(sent({ ...CALLER, isMember: true, nodeId: 3 }), CALLER);
  t.strictSame(sent({ ...CALLER, isTls: false }), PLAIN);
  t.equal(sent({ ...CALLER, chain: undefined }), undefined);
  t.equal(relayedOrigin(CALLER, { ...FOLLOWER, isTls: false }, 2), null, 'TLS is not given up');
});

function leaderPort(t: Test, overrides: Partial<PortPolicy> = {}) {
  const refusals: string[] = [];
  const revoked = new Set<string>();
  const policy = {
    ...OPEN_POLICY,
    certificate: { trust: { nodeCas: ['ca'], clientCas: [], revoked } } as never,
    isMember: (nodeId: number) => nodeId === 2,
    onRefused: (_port: string, why: string, address: string) =>
      void refusals.push(`${why} ${address}`),
    ...overrides,
  };
  const acceptor = new Acceptor({
    port: 'client',
    policy,
    connectionsMax: 9,
    serve: String,
    farewell: String,
  });
  const adopt = (caller: typeof PLAIN | typeof CALLER = CALLER) => {
    const socket = Object.assign(new PassThrough(), {
      destroySoon: String,
    }) as unknown as net.Socket;
    t.teardown(() => void socket.destroy());
    setOrigin(socket, relayedOrigin(caller, FOLLOWER, 2)!);
    acceptor.adopt(socket);
    return socket;
  };
  return { acceptor, policy, refusals, revoked, adopt };
}

t.test('the leader ends a relay with either certificate, or with the membership', async (t) => {
  const causes: [string, (port: ReturnType<typeof leaderPort>) => unknown][] = [
    ['certificate_revoked', ({ revoked }) => revoked.add('caller')],
    ['certificate_revoked', ({ revoked }) => revoked.add('follower')],
    ['certificate_expired', ({ acceptor }) => acceptor.closeExpired(CALLER.expiryMs)],
    ['certificate', ({ policy }) => Object.assign(policy, { isMember: () => false })],
  ];
  for (const [why, cause] of causes) {
    const port = leaderPort(t);
    const socket = port.adopt();
    const review = () => [port.acceptor.closeDistrusted(), port.acceptor.review()];
    review();
    t.strictSame(port.refusals, []);
    cause(port);
    review();
    await once(socket, 'close');
    t.strictSame(port.refusals, [`${why} ${CALLER.address}`]);
  }
});

t.test(
  'the leader applies its own rules to the caller, whatever the follower allows',
  async (t) => {
    const { adopt, revoked, refusals } = leaderPort(t, {
      connectionsPerAddress: 2,
      isTlsRequired: true,
    });
    revoked.add('caller');
    const { certificateName, isRelayed, isMember } = originOf(adopt());
    t.strictSame([certificateName, isRelayed, isMember], [null, true, false]);
    adopt(PLAIN);
    adopt();
    t.strictSame(refusals, ['plain_text 10.0.0.9', 'address_limit 10.0.0.9']);
  },
);
