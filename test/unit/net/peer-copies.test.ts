import t, { type Test } from 'tap';
import { Message, MessageKind } from '../../../src/core/raft/message.js';
import {
  PEER_ADDRESS_WAIT_MS,
  PEER_BACKOFF_MS_MAX,
  PEER_BACKOFF_MS_MIN,
  PEER_PROBE_MS,
  PEER_PROBES_LOST_MAX,
} from '../../../src/net/limits.js';
import { PeerLinks } from '../../../src/net/peers/peer-links.js';
import { PeerServer } from '../../../src/net/peers/peer-server.js';
import { FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { peersOf } from '../../../src/server/bootstrap/peer-port.js';
import { MemberAddresses } from '../../../src/server/member-addresses.js';
import { encodeBootstrap } from '../../../src/wire/disk/bootstrap-record.js';
import { encodeMembers } from '../../../src/wire/disk/membership-record.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { useVirtualTime } from '../virtual-time.js';

const host = '127.0.0.1';
const id = (byte: number) => new Uint8Array(16).fill(byte);
const clusterId = id(0xcc);

/** Each member is recorded at the port that has its number. */
async function site(t: Test, memberIds = [1, 2]) {
  const ports = await reservePorts(5);
  // The pauses before a redial stay real. Handshakes and probes time out only on demand.
  const time = useVirtualTime(t, PEER_BACKOFF_MS_MAX);
  const recordOf = (nodeId: number) => {
    const peer = `${host}:${ports[nodeId - 1]}`;
    return { nodeId, diskId: id(nodeId), peer, client: peer, zone: null, isLearner: false };
  };
  const members = memberIds.map(recordOf);
  const bootstrapRecord = encodeBootstrap({
    clusterId,
    members,
    membersIndex: 0,
    featureLevel: 1,
    settings: defaultSettings(),
  });

  /** `places` maps each node id in its flags to a port, counted from 1. */
  async function start(nodeId: number, places: Record<number, number>, newer?: number[]) {
    const at = (each: number) => ({ host, port: ports[places[each]! - 1]! });
    const flags = Object.keys(places)
      .map(Number)
      .map((each) => ({ nodeId: each, peer: at(each), client: at(each) }));
    const seen = { notes: '', terms: new Set<number>(), memberships: 0 };
    const onNote = (text = '') => {
      seen.notes += `${text}\n`;
    };
    const log = (_fields: unknown, text?: string) => onNote(text);
    const addresses = new MemberAddresses(nodeId, flags, { info: log, warn: log });
    addresses.setMembers(members, 0);
    const identity = () => ({ nodeId, diskId: id(nodeId), bootstrapRecord, zone: null });
    const server = new PeerServer({
      ...at(nodeId),
      nodeId,
      onNote,
      bootstrapRecord: { identity, accept: async () => undefined },
    });
    await server.listen();
    const links = new PeerLinks({
      ...{
        nodeId,
        diskId: id(nodeId),
        clusterId,
        featureLevel: FEATURE_LEVEL_MAX,
        members: peersOf(members),
      },
      ...{ addresses, server, onNote, hearsLeader: () => true },
      onMessage: ({ term }) => seen.terms.add(term),
      onNewerMembers: () => {
        seen.memberships += 1;
      },
    });
    if (newer)
      links.setMembers(peersOf(members), { index: 9, record: encodeMembers(newer.map(recordOf)) });
    links.start();
    // The term of its heartbeats shows at which port the sender is.
    const beats = setInterval(() => {
      links.send(
        Object.assign(new Message(MessageKind.Heartbeat, nodeId, 1), { term: places[nodeId] }),
      );
      links.flush();
    }, 10);
    const stop = () => {
      clearInterval(beats);
      links.close();
      return server.close();
    };
    t.teardown(stop);
    const hears = (place: number) =>
      waitFor(`a heartbeat from port ${place}`, () => seen.terms.has(place));
    const notes = (text: RegExp) => waitFor(`the note ${text}`, () => text.test(seen.notes));
    return { seen, links, server, addresses, stop, hears, notes };
  }
  return { start, ports, time };
}

const ORIGINAL = { 1: 1, 2: 2 };
const ELSEWHERE = { 1: 1, 2: 3 };

t.test(
  'a starting node never hears a copy whose original runs, nor takes its members',
  async (t) => {
    const { start } = await site(t);
    const copy = await start(2, ELSEWHERE, [2]);
    await start(2, ORIGINAL);
    const node = await start(1, ORIGINAL);
    await node.hears(2);
    await copy.notes(/another process/);
    t.strictSame([[...node.seen.terms], node.seen.memberships], [[2], 0]);
  },
);

t.test('the configured address wins over a process that came first', async (t) => {
  const { start, ports } = await site(t);
  const node = await start(1, ORIGINAL);
  const moved = await start(2, ELSEWHERE);
  await node.hears(3);
  const original = await start(2, ORIGINAL);
  await node.hears(2);
  node.seen.terms.clear();
  await moved.notes(/another process/);
  t.strictSame([node.seen.terms.has(3), node.addresses.peerOf(2)?.port], [false, ports[1]]);
  await original.stop();
  await node.hears(3);
});

t.test('a refused copy stays out while its original is down', async (t) => {
  const { start } = await site(t);
  const [node, original] = [await start(1, ORIGINAL), await start(2, ORIGINAL)];
  await node.hears(2);
  const copy = await start(2, ELSEWHERE);
  await copy.notes(/another process/);
  await original.stop();
  await copy.notes(/was refused as a copy/);
  t.notOk(node.seen.terms.has(3));
});

t.test('a member that a copied cluster has added cannot change the membership', async (t) => {
  const { start } = await site(t);
  const node = await start(1, ORIGINAL);
  const added = await start(3, { 3: 3 }, [2, 3]);
  await added.notes(/it refuses this node/);
  t.equal(node.seen.memberships, 0);
});

t.test('a node that can call out but cannot be reached is not settled', async (t) => {
  const { start } = await site(t);
  const node = await start(1, ORIGINAL);
  await waitFor('a failed dial', () => node.links.isSettled(2));
  node.addresses.candidatesOf = (member) => [member];
  const moved = await start(2, ELSEWHERE);
  await waitFor('its link', () => moved.links.reaches(1));
  t.strictSame([moved.links.isSettled(1), node.links.isSettled(2)], [false, false]);
  Reflect.deleteProperty(node.addresses, 'candidatesOf');
  await waitFor('both directions', () => moved.links.isSettled(1) && node.links.isSettled(2));
});

t.test('a refused copy does not replace a moved original that restarts', async (t) => {
  const { start } = await site(t);
  const [node, moved] = [await start(1, ORIGINAL), await start(2, ELSEWHERE)];
  await node.hears(3);
  const copy = await start(2, { 1: 1, 2: 4 });
  await copy.notes(/another process/);
  await moved.stop();
  await waitFor('a decision', () => node.seen.terms.has(4) || /as a copy/.test(copy.seen.notes));
  t.notOk(node.seen.terms.has(4));
});

t.test('a refused copy at the recorded address is not taken for the member', async (t) => {
  const { start } = await site(t);
  const [node, moved] = [await start(1, ELSEWHERE), await start(2, ELSEWHERE)];
  await node.hears(3);
  await (await start(2, ORIGINAL)).notes(/another process/);
  await moved.stop();
  await waitFor(
    'a decision',
    () => node.seen.terms.has(2) || /unreachable: .*copy/.test(node.seen.notes),
  );
  t.notOk(node.seen.terms.has(2));
  node.seen.terms.clear();
  await start(2, ELSEWHERE);
  await node.hears(3);
});

t.test('a node whose machine restarted without closing its connections rejoins', async (t) => {
  const { start, time } = await site(t);
  const [node, dead] = [await start(1, ORIGINAL), await start(2, ORIGINAL)];
  await node.hears(2);
  dead.server.onHello = () => true;
  const restarted = await start(2, ELSEWHERE);
  await restarted.notes(/still has a link/);
  t.notOk(restarted.links.isSettled(1), 'a node that refuses is not taken for down');
  time.advance((PEER_PROBES_LOST_MAX + 1) * PEER_PROBE_MS);
  await node.notes(/no answer for/);
  await dead.stop();
  await node.hears(3);
  t.notMatch(node.seen.notes, /another process/);
});

t.test('a member without an address is reported only if it does not call in time', async (t) => {
  const { start, time } = await site(t, [1, 2, 3]);
  const node = await start(1, { 1: 4, 3: 5 });
  t.notMatch(node.seen.notes, /no address/);
  time.advance(PEER_ADDRESS_WAIT_MS);
  await node.notes(/peer 2 is unreachable: it has no address; add it to --peers/);
});

t.test('an omitted member that calls is connected without a warning', async (t) => {
  const { start } = await site(t, [1, 2, 3]);
  const node = await start(1, { 1: 4, 3: 5 });
  await start(2, { 1: 4, 2: 2 });
  await node.hears(2);
  t.notMatch(node.seen.notes, /no address/);
});

t.test('a refused copy backs off, even if it knows a member by two names', async (t) => {
  const { start, ports } = await site(t);
  const [node, original] = [await start(1, ORIGINAL), await start(2, ORIGINAL)];
  await waitFor('both links', () => node.links.reaches(2) && original.links.reaches(1));
  t.capture(Math, 'random', () => 1);
  const timers = t.capture(globalThis, 'setTimeout', setTimeout);
  const copy = await start(2, ELSEWHERE);
  copy.addresses.candidatesOf = () =>
    [host, 'localhost'].map((host) => ({ host, port: ports[0]! }));
  const isPause = (ms: number) => ms >= PEER_BACKOFF_MS_MIN && ms <= PEER_BACKOFF_MS_MAX;
  const pauses = () => timers.calls.map(({ args }) => Number(args[1])).filter(isPause);
  await waitFor('six refusals', () => pauses().length >= 6);
  t.strictSame(pauses().slice(0, 6), [20, 40, 80, 160, 320, 500]);
});
