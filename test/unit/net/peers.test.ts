/** The peer port and its links: handshake validation, message delivery and bounds. */

import { once } from 'node:events';
import net from 'node:net';
import t, { type Test } from 'tap';
import { Entry, EntryKind, Message, MessageKind } from '../../../src/core/raft/message.js';
import { PEER_FRAME_BYTES_MAX } from '../../../src/limits.js';
import {
  PEER_BACKOFF_MS_MAX,
  PEER_CONNECTIONS_MAX,
  PEER_HANDSHAKE_BYTES_MAX,
  PEER_HANDSHAKE_MS_MAX,
  PEER_OUT_BYTES_MAX,
  PEER_PROBE_MS,
  PEER_PROBES_LOST_MAX,
} from '../../../src/net/limits.js';
import { askIdentity, offerBootstrapRecord } from '../../../src/net/peers/bootstrap-client.js';
import type { PeerMember } from '../../../src/net/peers/membership.js';
import { PeerLinks, type PeerLinksOptions } from '../../../src/net/peers/peer-links.js';
import { PeerServer } from '../../../src/net/peers/peer-server.js';
import { checksum } from '../../../src/net/peers/peer-socket.js';
import { RateLimitedLog } from '../../../src/net/peers/rate-limited-log.js';
import { FEATURE_LEVEL_FLOOR as FLOOR } from '../../../src/schema/commands.js';
import { peersOf } from '../../../src/server/bootstrap/peer-port.js';
import { encodeMembers, type MemberRecord } from '../../../src/wire/disk/membership-record.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import {
  encodeMessage,
  encodePeerHello,
  encodePeerHelloReply,
  type MembersResponse,
  PEER_VERSION,
  type PeerHello,
  PeerVerdict,
} from '../../../src/wire/peer/messages.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../virtual-time.js';
import { RawClient } from './raw-client.js';

const HOST = '127.0.0.1';

function id(byte: number): Uint8Array {
  return new Uint8Array(16).fill(byte);
}

const CLUSTER = id(0xcc);

/** One node's peer port with links to all members, as a test sees it. */
class Node {
  readonly received: Message[] = [];
  readonly notes: string[] = [];
  readonly states: string[] = [];
  server: PeerServer;
  links: PeerLinks | null = null;
  port = 0;
  bootstrapRecord: Uint8Array | null = null;
  accept: (record: Uint8Array) => Promise<void> = async (record) => {
    this.bootstrapRecord = record;
  };

  constructor(
    t: Test,
    readonly nodeId: number,
  ) {
    this.server = this.makeServer(0);
    t.teardown(() => this.close());
  }

  async listen(): Promise<void> {
    this.port = await this.server.listen();
  }

  join(members: readonly PeerMember[], options: Partial<PeerLinksOptions> = {}): void {
    this.links = new PeerLinks({
      nodeId: this.nodeId,
      diskId: id(this.nodeId),
      clusterId: CLUSTER,
      featureLevel: FLOOR,
      members,
      server: this.server,
      onMessage: (message) => this.received.push(message),
      onPeerState: (peer, isUp) => this.states.push(`${peer} ${isUp ? 'up' : 'down'}`),
      onNote: (text) => this.notes.push(text),
      ...options,
    });
    this.links.start();
  }

  /** A raw client then counts as the member that it names, although no dial has reached it. */
  joinHearingAll(members: readonly PeerMember[]): void {
    this.join(members);
    this.links!.isMemberProcess = () => true;
  }

  /** Closes everything and comes back on the same port. */
  async restart(members: readonly PeerMember[]): Promise<void> {
    await this.close();
    this.server = this.makeServer(this.port);
    await this.listen();
    this.join(members);
  }

  async close(): Promise<void> {
    this.links?.close();
    await this.server.close();
  }

  private makeServer(port: number): PeerServer {
    return new PeerServer({
      host: HOST,
      port,
      nodeId: this.nodeId,
      bootstrapRecord: {
        identity: () => {
          const { nodeId, bootstrapRecord } = this;
          return { nodeId, diskId: id(nodeId), bootstrapRecord, zone: 'rack-1' };
        },
        accept: (record) => this.accept(record),
      },
      onNote: (text) => this.notes.push(text),
    });
  }
}

function memberOf(node: Node): PeerMember {
  return { nodeId: node.nodeId, host: HOST, port: node.port, diskId: id(node.nodeId) };
}

async function makeNodes(t: Test, count: number) {
  // The pauses before a redial stay real. Handshakes and probes time out only on demand.
  const time = useVirtualTime(t, PEER_BACKOFF_MS_MAX);
  const nodes = Array.from({ length: count }, (_, at) => new Node(t, at + 1));
  for (const node of nodes) await node.listen();
  return { nodes, members: nodes.map(memberOf), time };
}

async function linkAll(t: Test, count: number) {
  const { nodes, members } = await makeNodes(t, count);
  for (const node of nodes) node.join(members);
  for (const node of nodes) await upTo(node, count - 1);
  return { nodes, members };
}

function upTo(node: Node, count: number): Promise<unknown> {
  const isUp = () => node.states.filter((state) => state.endsWith('up')).length >= count;
  return waitFor(`${count} links of node ${node.nodeId}`, isUp);
}

function heartbeat(from: number, to: number, term = 1): Message {
  const message = new Message(MessageKind.Heartbeat, from, to);
  message.term = term;
  return message;
}

function helloOf(nodeId: number, changes: Partial<PeerHello> = {}): Uint8Array {
  const hello = { version: PEER_VERSION, featureLevel: FLOOR, nodeId, clusterId: CLUSTER };
  const out = new OutBuffer();
  encodePeerHello(out, { ...hello, diskId: id(nodeId), ...changes }, checksum);
  return out.take().slice();
}

function bytesOf(message: Message): Uint8Array {
  const out = new OutBuffer();
  encodeMessage(out, message, checksum);
  return out.take().slice();
}

t.test('every node hears every other, whole messages in order', async (t) => {
  const { nodes } = await linkAll(t, 3);
  const data = new Uint8Array(100_000).fill(7);
  for (const { links, nodeId } of nodes) {
    for (let term = 1; term <= 20; term++) {
      for (const other of nodes) {
        if (other.nodeId === nodeId) continue;
        const message = new Message(MessageKind.Append, nodeId, other.nodeId);
        message.term = term;
        message.index = 4;
        message.entries = [new Entry(5, term, EntryKind.Batch, data)];
        links!.send(message);
      }
    }
    links!.flush();
  }
  for (const node of nodes) {
    await waitFor('all messages', () => node.received.length === 40);
    for (const other of nodes) {
      if (other === node) continue;
      const terms = node.received.filter(({ from }) => from === other.nodeId).map((m) => m.term);
      t.strictSame(
        terms,
        Array.from({ length: 20 }, (_, at) => at + 1),
      );
    }
    const { entries } = node.received[0]!;
    matchExactly(t, entries[0], { index: 5, kind: EntryKind.Batch });
    t.ok(Buffer.from(entries[0]!.data).equals(data));
  }
  t.equal(nodes[0]!.links!.droppedMessages, 0);
});

t.test('nothing leaves before flush', async (t) => {
  const { nodes } = await linkAll(t, 2);
  const [one, two] = nodes as [Node, Node];
  one.links!.send(heartbeat(1, 2, 1));
  two.links!.send(heartbeat(2, 1, 9));
  two.links!.flush();
  await waitFor('the message that was flushed', () => one.received.length === 1);
  t.equal(two.received.length, 0);
  one.links!.flush();
  await waitFor('the other', () => two.received.length === 1);
});

t.test('a peer that restarts is found again', async (t) => {
  const { nodes, members } = await linkAll(t, 2);
  const [one, two] = nodes as [Node, Node];
  for (const round of [1, 2, 3]) {
    await two.restart(members);
    await waitFor('the new link', () => one.states.at(-1) === '2 up');
    await upTo(one, 1 + round);
    one.links!.send(heartbeat(1, 2, round));
    one.links!.flush();
    await waitFor('a message over it', () => two.received.at(-1)?.term === round);
  }
  t.ok(one.states.includes('2 down'));
});

t.test('a refusal of credentials needs the operator, whatever its text says', async (t) => {
  for (const [verdict, text, expected] of [
    [PeerVerdict.Unauthenticated, 'reworded', true],
    [PeerVerdict.NotBootstrapped, 'it has a certificate, but no record', false],
  ] as const) {
    const { nodes, members } = await makeNodes(t, 2);
    const [one, two] = nodes as [Node, Node];
    await two.close();
    const out = new OutBuffer();
    encodePeerHelloReply(out, { verdict, text }, checksum);
    const reply = out.take();
    const server = net.createServer((socket) =>
      socket
        .on('error', () => undefined)
        .resume()
        .end(reply),
    );
    await once(server.listen(two.port, HOST), 'listening');
    t.teardown(() => void server.close());
    const needs: unknown[] = [];
    one.join(members, { onNote: (note, isNeeded) => note.includes(text) && needs.push(isNeeded) });
    await waitFor('the note', () => needs.length > 0);
    t.equal(needs[0], expected, text);
  }
});

t.test('messages to an unreachable peer are dropped, and others are delivered', async (t) => {
  const { nodes, members } = await makeNodes(t, 2);
  const [one, two] = nodes as [Node, Node];
  await two.close();
  one.join(members);
  await waitFor('word of it', () => one.notes.length > 0);
  t.match(one.notes[0], /^peer 2 at 127.0.0.1:\d+ is unreachable: .*ECONNREFUSED/);
  const { links } = one;
  for (let count = 0; count < 1_000; count++) links!.send(heartbeat(1, 2));
  links!.flush();
  t.equal(links!.droppedMessages, 1_000);
  links!.send(heartbeat(1, 7));
  t.equal(links!.droppedMessages, 1_000, 'a stranger is no peer');
  await two.restart(members);
  await upTo(one, 1);
  t.equal(one.notes.filter((text) => text.includes('ECONNREFUSED')).length, 1, 'said once');
});

t.test('a peer that falls behind loses messages beyond the bound, and no more', async (t) => {
  const { nodes, members } = await makeNodes(t, 2);
  const [one, two] = nodes as [Node, Node];
  await two.close();
  // Its replacement completes the handshake and then does not read.
  const sockets: net.Socket[] = [];
  const deaf = net.createServer((socket) => {
    sockets.push(socket);
    socket.once('data', () => {
      const out = new OutBuffer();
      encodePeerHello(out, { ...helloFields(2) }, checksum);
      socket.write(out.take());
      socket.write(welcome());
      socket.pause();
    });
  });
  await new Promise<void>((resolve) => deaf.listen(two.port, HOST, resolve));
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    deaf.close();
  });
  one.join(members);
  await upTo(one, 1);
  const big = new Message(MessageKind.Append, 1, 2);
  big.entries = [new Entry(1, 1, EntryKind.Batch, new Uint8Array(1 << 20))];
  for (let count = 0; count < 60; count++) {
    one.links!.send(big);
    one.links!.flush();
  }
  const { droppedMessages } = one.links!;
  t.ok(droppedMessages > 10, `${droppedMessages} of 60 MiB dropped`);
  t.ok(droppedMessages < 60 - (PEER_OUT_BYTES_MAX >> 20), 'what fits the bound is kept');
});

function helloFields(nodeId: number): PeerHello {
  const ids = { clusterId: CLUSTER, diskId: id(nodeId) };
  return { version: PEER_VERSION, featureLevel: FLOOR, nodeId, ...ids };
}

/** The frame of a hello reply that says welcome. */
function welcome(): Uint8Array {
  const body = Buffer.from([2, 0, 0]);
  const frame = Buffer.alloc(8 + body.length);
  frame.writeUInt32BE(body.length, 0);
  frame.writeUInt32BE(checksum(body), 4);
  frame.set(body, 8);
  return frame;
}

t.test('another cluster, disk, node or level is rejected, and both ends log why', async (t) => {
  const cases: [options: Partial<PeerLinksOptions>, words: RegExp][] = [
    [{ clusterId: id(0xdd) }, /node 2 is of cluster (dd)+, wanted (cc)+/],
    [{ diskId: id(0xee) }, /node 2 has disk (ee)+, wanted (02)+: not the one that is a member/],
    [{ featureLevel: FLOOR - 1 }, /node 2 has feature level \d+, wanted at least \d+; read docs/],
  ];
  for (const [options, words] of cases) {
    const { nodes, members } = await makeNodes(t, 2);
    const [one, two] = nodes as [Node, Node];
    one.join(members);
    two.join(members, options);
    await waitFor('words of the refused', () => two.notes.some((text) => words.test(text)));
    await waitFor('words of the refusing', () => one.notes.some((text) => words.test(text)));
    await waitFor('the refusing to stay out', () => {
      return one.notes.some((text) => /peer 2 .* is unreachable/.test(text));
    });
    const count = two.notes.filter((text) => words.test(text)).length;
    two.links!.send(heartbeat(2, 1));
    t.equal(count, 1, 'told once, though it is tried again and again');
    t.equal(one.received.length, 0);
    t.strictSame([one.states, two.states], [[], []], 'no link either way');
  }
});

t.test('a peer below the floor needs the operator, and so does such a backup', async (t) => {
  const { nodes, members } = await makeNodes(t, 2);
  const warnings: string[] = [];
  const onNote = (text: string, needsOperator?: boolean) => needsOperator && warnings.push(text);
  nodes[0]!.join(members, { onNote });
  nodes[1]!.join(members, { featureLevel: FLOOR - 1, onNote });
  await waitFor('a warning of each end', () => warnings.length === 2);
  for (const text of warnings) t.match(text, /upgrading.md before you upgrade it/);
  const judge = (featureLevel: number) =>
    nodes[0]!.links!.judge({ ...helloFields(0), featureLevel }, true).text;
  t.equal(judge(FLOOR), '');
  nodes[0]!.links!.setFeatureLevel(FLOOR + 1);
  t.match(judge(FLOOR), /upgrade the command$/);
});

/** The members of `nodes` as a record of entry `index`. */
function logged(index: number, nodes: readonly Node[]): MembersResponse {
  const records = nodes.map(({ nodeId, port }): MemberRecord => {
    const place = `${HOST}:${port}`;
    const who = { nodeId, diskId: id(nodeId), peer: place, client: place };
    return { ...who, zone: null, isLearner: false };
  });
  return { index, record: encodeMembers(records) };
}

/** Adopts reported memberships, as a server does. */
function follower(node: Node, logged: number[] = []): Partial<PeerLinksOptions> {
  return {
    onNewerMembers: ({ members, membersIndex }) => {
      logged.push(membersIndex);
      const record = encodeMembers(members);
      node.links?.setMembers(peersOf(members), { index: membersIndex, record });
    },
  };
}

t.test('a node that was down learns a newer membership from either handshake', async (t) => {
  const { nodes } = await makeNodes(t, 3);
  const [away, stayed, came] = nodes as [Node, Node, Node];
  const heard: number[] = [];
  away.join([memberOf(away), memberOf(stayed)], follower(away, heard));
  came.join([memberOf(came), memberOf(stayed)]);
  await waitFor('the stranger to be noted', () => came.notes.length > 0);
  const now = [away, stayed, came];
  came.links?.setMembers(now.map(memberOf), logged(7, now));
  await upTo(came, 1);
  await upTo(away, 1);
  t.same(heard, [7], 'once');
  came.links?.send(heartbeat(3, 1));
  came.links?.flush();
  await waitFor('a message of one that it did not know', () => away.received.length === 1);
  stayed.join(now.map(memberOf), {});
  stayed.links?.setMembers(now.map(memberOf), logged(5, [stayed, came]));
  await upTo(away, 2);
  t.same(heard, [7], 'what is older is not believed');
});

t.test('a node that a newer membership excludes learns that it was removed', async (t) => {
  const { nodes } = await makeNodes(t, 2);
  const [gone, stayed] = nodes as [Node, Node];
  let removals = 0;
  stayed.join([memberOf(stayed)]);
  stayed.links?.setMembers([memberOf(stayed)], logged(9, [stayed]));
  gone.join(nodes.map(memberOf), { ...follower(gone), onRemoved: () => (removals += 1) });
  await waitFor('it to hear', () => removals > 0);
});

t.test('a link reports the peer’s level, and closes if the cluster’s is higher', async (t) => {
  const { nodes, members } = await makeNodes(t, 3);
  const [one, two, three] = nodes as [Node, Node, Node];
  one.join(members, { featureLevel: FLOOR + 1 });
  two.join(members, { featureLevel: FLOOR + 1 });
  t.equal(one.links!.levelOf(3), 0, 'not heard');
  three.join(members);
  for (const node of nodes) await upTo(node, 2);
  t.same(
    [1, 2, 3, 4].map((nodeId) => one.links!.levelOf(nodeId)),
    [0, FLOOR + 1, FLOOR, 0],
    'of others, as far as they are members',
  );
  one.links!.setFeatureLevel(FLOOR + 1);
  await waitFor('the link to go', () => one.links!.levelOf(3) === 0);
  const words = new RegExp(
    `node 3 has feature level ${FLOOR}, wanted at least ${FLOOR + 1}; upgrade node 3`,
  );
  await waitFor('words of the refused', () => three.notes.some((text) => words.test(text)));
  t.equal(one.links!.levelOf(2), FLOOR + 1, 'who can apply it stays');
  t.equal(two.links!.levelOf(3), FLOOR, 'who has not applied the raise goes on with both');
});

t.test('a membership of another cluster, or a malformed one, is ignored', async (t) => {
  const { nodes } = await makeNodes(t, 2);
  const [node, other] = nodes as [Node, Node];
  const heard: number[] = [];
  node.join(nodes.map(memberOf), follower(node, heard));
  const record = Uint8Array.of(0xc0);
  other.join(nodes.map(memberOf));
  other.links?.setMembers(nodes.map(memberOf), { index: 9, record });
  await upTo(node, 1);
  await upTo(other, 1);
  t.same(heard, [], 'not a record');
  const stranger = new RawClient(t, node.port);
  stranger.send(helloOf(2, { clusterId: id(0xdd), members: logged(9, [other]) }));
  await stranger.ended();
  t.same(heard, [], 'not of this cluster');
});

t.test('a non-member and a node of another version are rejected', async (t) => {
  const { nodes, members } = await makeNodes(t, 1);
  const [one] = nodes as [Node];
  one.join(members);
  const stranger = new RawClient(t, one.port);
  stranger.send(helloOf(9));
  t.match((await stranger.ended()).toString('latin1'), /node 9 is no other member/);
  const itself = new RawClient(t, one.port);
  itself.send(helloOf(1));
  t.match((await itself.ended()).toString('latin1'), /node 1 is no other member/);
  const newer = new RawClient(t, one.port);
  newer.send(helloOf(9, { version: 2 }));
  t.match((await newer.ended()).toString('latin1'), /peer protocol 2 of node 9, wanted 1/);
});

t.test('a dialler that reaches another node than it meant sends it nothing', async (t) => {
  const { nodes, members } = await makeNodes(t, 3);
  const [one, two, three] = nodes as [Node, Node, Node];
  two.join(members);
  three.join(members);
  await upTo(two, 1);
  const crossed = members.map((member) => {
    return member.nodeId === 2 ? { ...member, port: three.port } : member;
  });
  one.join(crossed);
  await waitFor('word of it', () => one.notes.some((text) => /it is node 3/.test(text)));
  await waitFor('the right one', () => one.states.includes('3 up'));
  t.notOk(one.states.includes('2 up'));
});

t.test('garbage on the peer port ends its connection, and harms nobody', async (t) => {
  const { nodes, members } = await linkAll(t, 2);
  const [one, two] = nodes as [Node, Node];
  const flipped = helloOf(2);
  flipped[20]! ^= 1;
  const message = bytesOf(heartbeat(2, 1));
  const long = Buffer.alloc(8);
  const lengths = [0, PEER_HANDSHAKE_BYTES_MAX + 1, PEER_FRAME_BYTES_MAX + 1, 2 ** 32 - 1];
  const bombs = lengths.map((length) => {
    long.writeUInt32BE(length);
    return Buffer.from(long);
  });
  const before = process.memoryUsage().arrayBuffers;
  const noise = Buffer.from(Array.from({ length: 5_000 }, (_, at) => (at * 7_919) & 0xff));
  for (const bytes of [...bombs, noise, flipped, message, Buffer.from('GET / HTTP/1.1\r\n\r\n')]) {
    const client = new RawClient(t, one.port);
    client.send(bytes);
    t.equal((await client.ended()).length, 0, 'not a word back');
  }
  t.ok(process.memoryUsage().arrayBuffers - before < 4 << 20, 'no length was allocated');
  t.equal(one.received.length, 0, 'a message without a hello is none');
  two.links!.send(heartbeat(2, 1));
  two.links!.flush();
  await waitFor('the honest peer', () => one.received.length === 1);
  t.equal(members.length, 2);
});

t.test('a peer cannot send as another node, or to another node', async (t) => {
  const { nodes, members } = await makeNodes(t, 3);
  const [one] = nodes as [Node];
  one.joinHearingAll(members);
  for (const wrong of [heartbeat(3, 1), heartbeat(2, 3)]) {
    const client = new RawClient(t, one.port);
    client.send(helloOf(2));
    client.send(bytesOf(heartbeat(2, 1, 5)));
    const count = one.received.length + 1;
    await waitFor('the honest message', () => one.received.length === count);
    client.send(bytesOf(wrong));
    await client.ended();
    t.equal(one.received.length, count);
  }
});

t.test('a new connection of a peer replaces its old one', async (t) => {
  const { nodes, members } = await makeNodes(t, 2);
  const [one] = nodes as [Node];
  one.joinHearingAll(members);
  const old = new RawClient(t, one.port);
  old.send(helloOf(2));
  await old.bytes(1);
  const fresh = new RawClient(t, one.port);
  fresh.send(helloOf(2));
  await old.ended();
  fresh.send(bytesOf(heartbeat(2, 1)));
  await waitFor('its message', () => one.received.length === 1);
  t.notOk(fresh.isEnded);
});

t.test('the same refusal is logged once, and a flood of different ones is bounded', (t) => {
  const logged: string[] = [];
  const log = new RateLimitedLog((text) => logged.push(text));
  for (let round = 0; round < 3; round++) {
    log.note('refused node 1');
    log.note('refused node 2');
  }
  t.strictSame(logged, ['refused node 1', 'refused node 2']);
  for (let node = 3; node < 1_000; node++) log.note(`refused node ${node}`);
  t.equal(logged.length, 32);
  t.end();
});

t.test('silent connections are bounded, then closed', async (t) => {
  const { nodes, time } = await makeNodes(t, 1);
  const [one] = nodes as [Node];
  const peakConcurrency = Array.from(
    { length: PEER_CONNECTIONS_MAX + 10 },
    () => new RawClient(t, one.port),
  );
  await waitFor('the bound', () => peakConcurrency.filter(({ isEnded }) => isEnded).length >= 10);
  t.equal(one.server.connectionCount, PEER_CONNECTIONS_MAX);
  time.advance(2 * PEER_HANDSHAKE_MS_MAX);
  await waitFor('the rest', () => one.server.connectionCount === 0);
});

t.test('many silent connections do not keep a member out', async (t) => {
  const { nodes, members } = await makeNodes(t, 2);
  const [one, two] = nodes as [Node, Node];
  for (let i = 0; i < 2 * PEER_CONNECTIONS_MAX; i += 1) new RawClient(t, one.port);
  await waitFor('the bound', () => one.server.connectionCount === PEER_CONNECTIONS_MAX);
  one.join(members);
  two.join(members);
  await upTo(two, 1);
  t.strictSame(two.states, ['1 up'], 'the clock has not moved, so no stranger has timed out');
});

t.test('a link whose other end does not answer is dialled anew', async (t) => {
  const { nodes, members, time } = await makeNodes(t, 2);
  const [one, two] = nodes as [Node, Node];
  await two.close();
  let handshakes = 0;
  // It completes the handshake and then answers no probe, as if all packets were dropped.
  const black = net.createServer((socket) => {
    handshakes += 1;
    socket.once('data', () => {
      socket.write(helloOf(2));
      socket.write(welcome());
    });
    socket.on('error', () => undefined);
  });
  await new Promise<void>((resolve) => black.listen(two.port, HOST, resolve));
  one.join(members);
  await upTo(one, 1);
  time.advance((PEER_PROBES_LOST_MAX + 1) * PEER_PROBE_MS);
  await upTo(one, 2);
  t.equal(handshakes, 2);
  t.strictSame([...one.links!.roundTripsMs()], [[2, 0]], 'the lost probes are not timed');
  t.strictSame(one.states, ['2 up', '2 down', '2 up']);
  t.ok(one.notes.some((text) => /no answer for 3000 ms/.test(text)));
  one.links!.close();
  await new Promise((resolve) => black.close(resolve));
});

t.test('a new node reports its identity, and stores an offered bootstrap record', async (t) => {
  const { nodes, members } = await makeNodes(t, 1);
  const [one] = nodes as [Node];
  const address = { host: HOST, port: one.port };
  t.strictSame(await askIdentity(address), {
    nodeId: 1,
    diskId: id(1),
    record: null,
    zone: 'rack-1',
  });
  const record = new Uint8Array([1, 2, 3]);
  let stored: () => void = () => undefined;
  one.accept = (offered) => {
    return new Promise((resolve) => {
      stored = () => {
        one.bootstrapRecord = offered;
        resolve();
      };
    });
  };
  let isAnswered = false;
  const offer = offerBootstrapRecord(address, record).then(() => {
    isAnswered = true;
  });
  await askIdentity(address);
  t.notOk(isAnswered, 'the answer waits for the disk');
  stored();
  await offer;
  matchExactly(
    t,
    await askIdentity(address),
    { record, zone: null },
    'the record has the zones now',
  );
  one.accept = () => Promise.reject(new Error('one is enough'));
  await t.rejects(offerBootstrapRecord(address, record), {
    message: /refused the bootstrap record: one is enough/,
  });
  const peer = new RawClient(t, one.port);
  peer.send(helloOf(2));
  t.match((await peer.ended()).toString('latin1'), /no bootstrap record yet/);
  one.join(members);
  matchExactly(
    t,
    await askIdentity(address),
    { record },
    'a bootstrapped node still reports its identity',
  );
});

t.test('an unanswered bootstrap request times out', async (t) => {
  const { nodes } = await makeNodes(t, 1);
  const [one] = nodes as [Node];
  one.accept = () => new Promise(() => undefined);
  const address = { host: HOST, port: one.port };
  const offer = offerBootstrapRecord(address, new Uint8Array(1), 50);
  await t.rejects(offer, { message: /did not answer: no answer within 50 ms/ });
  await one.close();
  await t.rejects(askIdentity(address, 1_000), { message: /ECONNREFUSED/ });
});
