/** How commands find the leader or a member, against scripted nodes behind in-memory sockets. */
import net from 'node:net';
import { Duplex } from 'node:stream';
import t from 'tap';
import { ClusterPin } from '../../../src/client/connection/cluster-pin.js';
import { withLeader } from '../../../src/ops/cluster/leader-call.js';
import { NodeCall, openMember } from '../../../src/ops/cluster/node-call.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import {
  beginFrame,
  endFrame,
  FRAME_HEADER_BYTES,
  FrameReader,
} from '../../../src/wire/client/frame.js';
import { encodeFields, encodeRefusal } from '../../../src/wire/client/reply.js';
import type { Endpoint } from '../../../src/wire/client/transport.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import { unpackValue } from '../../../src/wire/msgpack/values.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { useVirtualTime } from '../virtual-time.js';

interface Script {
  readonly nodeId: number;
  readonly cluster?: number;
  readonly refusal?: ErrorCode;
  /** Its hello has no term. */
  readonly isTooOld?: boolean;
  readonly hangs?: boolean;
  /** It closes the connection at this request, of which Hello is the first. */
  readonly closesAt?: number;
}

type Item = [correlation: number, deadlineMs: number, operation: [command: number]];

const LEADER = 3;
const MEMBERS = [1, 2, 3].map((nodeId) => [nodeId, `n${nodeId}:1`, 'voter']);
const sockets: Duplex[] = [];
const at = (host: string): Endpoint => ({ host, port: 1 });

function answer(bytes: Buffer, { nodeId, cluster = 7, refusal, isTooOld }: Script): Uint8Array {
  const reader = new FrameReader();
  reader.open(bytes, FRAME_HEADER_BYTES, bytes.length);
  reader.next();
  const out = new OutBuffer();
  const position = beginFrame(out);
  const hello: PackValue[] = [
    1,
    1,
    nodeId,
    LEADER,
    1,
    new Uint8Array(16).fill(cluster),
    1 << 20,
    MEMBERS,
  ];
  if (!isTooOld) hello.push(null, null, 1);
  const [, , [command]] = (unpackValue(bytes, FRAME_HEADER_BYTES, bytes.length) as Item[]).at(-1)!;
  const code = command === CommandKind.Relay ? ErrorCode.NotLeader : refusal;
  if (code === undefined) encodeFields(out, reader.correlation, ErrorCode.Ok, 0, hello);
  else encodeRefusal(out, reader.correlation, code);
  endFrame(out, position, 1);
  return out.take();
}

/** A host with several nodes is a load balancer. Any other host refuses connections. */
function network(hosts: Record<string, Script[]>, given: string, timeoutMs = 60_000) {
  const connect = ({ host }: Endpoint, onOpen: () => void): Duplex => {
    const node = hosts[host]?.shift();
    if (node !== undefined) hosts[host]?.push(node);
    let requests = 0;
    const write = (bytes: Buffer, _encoding: string, done: () => void): void => {
      requests += 1;
      if (requests === node?.closesAt) socket.destroy();
      else if (node && !node.hangs)
        setImmediate((reply) => socket.push(reply), answer(bytes, node));
      done();
    };
    const socket = new Duplex({ read: () => undefined, write });
    const refused = Object.assign(new Error(), { code: 'ECONNREFUSED' });
    process.nextTick(() => (node ? onOpen() : socket.destroy(refused)));
    sockets.push(socket);
    return socket;
  };
  net.connect = connect as unknown as typeof net.connect;
  const endpoints = given.split(' ').map(at);
  return { endpoints, cluster: new ClusterPin('07'.repeat(16)), timeoutMs, isTimeoutGiven: true };
}

const nodes = (...ids: number[]): Script[] => ids.map((nodeId) => ({ nodeId }));

async function whoAnswers(call: NodeCall): Promise<unknown> {
  return (await call.request([CommandKind.Status]).finally(() => call.close())).fields[2];
}

await t.test(
  'the leader is found by a hint, past a hung node, and behind a balancer',
  async (t) => {
    const hosts = { n1: nodes(1), n2: [{ nodeId: 2, hangs: true }], n3: nodes(3) };
    t.equal(await withLeader(network(hosts, 'n1'), whoAnswers), LEADER);
    t.equal(await withLeader(network(hosts, 'n2 down n1'), whoAnswers), LEADER);
    const outside = { balancer: nodes(1, 1, 1, 1, 2, 3), n3: [{ nodeId: 3, cluster: 9 }] };
    t.equal(await withLeader(network(outside, 'balancer'), whoAnswers), LEADER);
  },
);

await t.test('a follower does a read if its leader cannot be reached', async (t) => {
  const options = network({ forward: nodes(2) }, 'forward');
  t.equal(await withLeader(options, whoAnswers, { isRead: true }), 2);
  await t.rejects(withLeader({ ...options, timeoutMs: 100 }, whoAnswers), { code: 'NO_QUORUM' });
});

await t.test('a round that the timeout cuts short does not hide an earlier answer', async (t) => {
  // The second connection comes just before the timeout, whatever the machine's speed.
  const options = network({ n1: [{ nodeId: 1 }, { nodeId: 1, hangs: true }] }, 'n1');
  const before = sockets.length;
  const isLast = () => sockets.length > before + 2;
  const now = performance.now.bind(performance);
  t.capture(performance, 'now', () => now() + (isLast() ? options.timeoutMs : 0));
  await t.rejects(withLeader(options, whoAnswers), { message: /n1:1 does not lead/ });
});

await t.test('silent endpoints are listed once, in the given order', async (t) => {
  const options = network({ http: [{ nodeId: 0, closesAt: 1 }] }, 'b http a b', 300);
  const message = /^no node answers at b:1 \(refused\), http:1 \(accepts .*\), a:1 \(refused\)\. C/;
  await t.rejects(withLeader(options, whoAnswers), { code: 'NO_QUORUM', message });
});

await t.test('refused credentials and an endpoint of another cluster are final', async (t) => {
  const refusing = network({ n1: [{ nodeId: 1, refusal: ErrorCode.Unauthenticated }] }, 'down n1');
  await t.rejects(withLeader(refusing, whoAnswers), { code: 'UNAUTHENTICATED' });
  for (const given of ['other', 'other n3', 'n3 other']) {
    const options = network({ n3: nodes(3), other: [{ nodeId: 3, cluster: 9 }] }, given);
    const error = { code: 'BAD_REQUEST', message: /^other:1 is of cluster (09)+, wanted (07)+$/ };
    await t.rejects(withLeader(options, whoAnswers), error, given);
  }
});

await t.test('a refusal is not bypassed at a later endpoint of another cluster', async (t) => {
  const hosts = { meant: [{ nodeId: 1, refusal: ErrorCode.Unauthenticated }], n3: nodes(3) };
  for (const given of ['meant n3', 'down meant n3']) {
    await t.rejects(withLeader(network(hosts, given), whoAnswers), { code: 'UNAUTHENTICATED' });
  }
  t.equal(await withLeader(network(hosts, 'n3 meant'), whoAnswers), LEADER);
});

await t.test('a node that is too old is refused at once, but hides no current one', async (t) => {
  const hosts = { n1: [{ nodeId: 1, isTooOld: true }], n3: nodes(3) };
  const message = 'n1:1 runs Holdfast 0.4.0 or earlier; upgrade the nodes first';
  const refusal = { code: 'UNSUPPORTED_VERSION', message };
  await t.rejects(withLeader(network(hosts, 'down n1'), whoAnswers), refusal);
  await t.rejects(NodeCall.open(at('n1'), 60_000), refusal);
  t.equal(await withLeader(network(hosts, 'n1 n3'), whoAnswers), LEADER);
});

await t.test('a member is found through the endpoints, or its address is explained', async (t) => {
  const member = { nodeId: 2, endpoint: at('n2') };
  const hosts = { forward: nodes(1), balancer: nodes(1, 1, 1, 1, 3, 3, 1, 2) };
  const call = await openMember(member, network(hosts, 'forward balancer'));
  t.strictSame([call.endpoint, await whoAnswers(call)], [at('balancer'), 2]);
  const cases = {
    refused: [],
    'node 1 answers': nodes(1),
    'another cluster answers': [{ nodeId: 2, cluster: 9 }],
  };
  for (const [reason, n2] of Object.entries(cases)) {
    const opening = openMember(member, network({ ...hosts, n2 }, 'forward'));
    await t.rejects(opening, { code: 'NO_QUORUM', message: new RegExp(`^n2:1: ${reason}$`) });
  }
});

await t.test('a lost request is NO_QUORUM, and the leader is asked again', async (t) => {
  const lossy = { nodeId: 3, closesAt: 2 };
  const options = network({ n3: [lossy, lossy, { nodeId: 3 }] }, 'n3');
  const call = await NodeCall.open(at('n3'), options.timeoutMs);
  await t.rejects(whoAnswers(call), { code: 'NO_QUORUM', message: /^n3:1: the node closed it$/ });
  t.equal(await withLeader(options, whoAnswers), LEADER);
});

t.equal(sockets.filter((socket) => !socket.destroyed).length, 0, 'no connection is left open');

await t.test('a leader that answers slowly gets more of the timeout in each round', async (t) => {
  const time = useVirtualTime(t);
  const retries: string[] = [];
  const slowWork = (call: NodeCall): Promise<unknown> => {
    const answered = whoAnswers(call);
    time.advance(5_000);
    return answered;
  };
  const onRetry = ({ code }: { code: string }): void => void retries.push(code);
  t.equal(await withLeader(network({ n3: nodes(3) }, 'n3'), slowWork, { onRetry }), LEADER);
  t.strictSame(retries, ['NO_QUORUM', 'NO_QUORUM']);
});
