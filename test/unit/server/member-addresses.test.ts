import t from 'tap';
import { AddressSearch } from '../../../src/net/peers/address-search.js';
import { MemberAddresses } from '../../../src/server/member-addresses.js';
import { type Endpoint, formatEndpoint } from '../../../src/wire/client/transport.js';
import type { MemberRecord } from '../../../src/wire/disk/membership-record.js';
import type { PeerHello } from '../../../src/wire/peer/messages.js';

const disk = (byte: number) => new Uint8Array(16).fill(byte);
const at = (host: string, port = 7601): Endpoint => ({ host, port });

function record(nodeId: number, diskId = disk(nodeId)): MemberRecord {
  const addresses = { peer: `old${nodeId}:7601`, client: `old${nodeId}:7401` };
  return { nodeId, diskId, ...addresses, zone: null, isLearner: false };
}

/** Node 1's book, with flags that name `hosts` for nodes 1 and 2. */
function book(membersIndex: number, hosts = ['old1', 'new2']) {
  const log: string[] = [];
  const note = (_fields: unknown, text?: string): void => void log.push(text ?? '');
  const flags = hosts.map((host, i) => ({ nodeId: i + 1, peer: at(host), client: at(host, 7401) }));
  const addresses = new MemberAddresses(1, flags, { info: note, warn: note });
  addresses.setMembers([record(1), record(2)], membersIndex);
  const of = (member: MemberRecord): string => {
    const { peer, client } = addresses.current(member);
    return `${peer} ${client}`;
  };
  return { addresses, log, of };
}

t.test('until a member is reached, flags count only before the first membership change', (t) => {
  t.equal(book(0).of(record(2)), 'new2:7601 new2:7401');
  t.equal(book(7).of(record(2)), 'old2:7601 old2:7401');
  t.equal(book(7, ['new1', 'old2']).of(record(1)), 'new1:7601 new1:7401', 'a node knows its own');
  t.end();
});

t.test(
  'until a member announces itself, it has the client address that goes with its link',
  (t) => {
    const { addresses, log, of } = book(7);
    addresses.onReached(2, at('new2'));
    t.equal(of(record(2)), 'new2:7601 new2:7401');
    t.strictSame(log, []);
    addresses.onReached(2, at('old2'));
    addresses.onReached(2, at('old2'));
    t.equal(of(record(2)), 'old2:7601 old2:7401');
    t.equal(log.length, 1, 'the flag is reported once');
    t.end();
  },
);

t.test('what a member announced does not pass to its replacement', (t) => {
  const { addresses, of } = book(7);
  addresses.onAnnounced(2, { peer: 'own2:7601', client: 'own2:7401' });
  const member = { nodeId: 2, diskId: disk(2), ...at('old2') };
  const candidates = () => addresses.candidatesOf(member).map(({ host }) => host);
  t.strictSame(candidates(), ['new2', 'own2', 'old2']);
  t.equal(of(record(2)), 'own2:7601 own2:7401');
  addresses.setMembers([record(1), record(2, disk(9))], 9);
  t.strictSame(candidates(), ['new2', 'old2']);
  t.equal(of(record(2, disk(9))), 'old2:7601 old2:7401');
  t.end();
});

t.test('a node whose flags move every member uses no recorded address', async (t) => {
  const { addresses, of } = book(7, ['new1', 'new2']);
  addresses.setMembers([record(1), record(2), record(3)], 7);
  const hostsOf = (nodeId: number) =>
    addresses.candidatesOf({ ...record(nodeId), ...at('') }).map(({ host }) => host);
  t.strictSame([hostsOf(2), hostsOf(3), of(record(2))], [['new2'], [], 'new2:7601 new2:7401']);
  t.notMatch(of(record(3)), 'old3', 'a membership change does not pass it on');
  t.equal(book(7, ['0.0.0.0', 'new2']).of(record(2)), 'new2:7601 new2:7401');
  addresses.onClaimed(3, 'own3:7601');
  t.strictSame(hostsOf(3), ['own3']);
});

t.test('wildcards and texts that cannot be recorded are never advertised', (t) => {
  t.equal(book(7, ['0.0.0.0', 'new2']).of(record(1)), 'old1:7601 old1:7401');
  for (const text of ['[::]:1', '', 'a', 'a,b:1', 'a:0', '\u001b[2J:1', `${'a'.repeat(300)}:1`]) {
    const { addresses, of } = book(7);
    addresses.onAnnounced(2, { peer: text, client: text });
    t.equal(of(record(2)), 'new2:7601 new2:7401', JSON.stringify(text.slice(0, 20)));
  }
  t.end();
});

/** A search for node 2 among hosts a, b, c and d, at which the given nodes and disks answer. */
function search(answers: Record<string, [number, number]>) {
  const identify = async ({ host }: Endpoint): Promise<PeerHello> => {
    const answer = answers[host];
    if (answer === undefined) throw new Error(`${host} refused`);
    const [nodeId, byte] = answer;
    return { version: 1, featureLevel: 1, nodeId, clusterId: disk(0), diskId: disk(byte) };
  };
  const candidates = () => [...'abcd'].map((host) => at(host));
  const plan = { candidates, identify, onFound: () => undefined };
  const running = new AddressSearch({ nodeId: 2, diskId: disk(2) }, plan);
  const failDial = async (): Promise<string | null> => {
    running.onDial();
    running.onDialFailed();
    await new Promise(setImmediate);
    return running.address && formatEndpoint(running.address);
  };
  return { running, failDial };
}

t.test('another address is taken only if the member itself answers there', async (t) => {
  const answers: Record<string, [number, number]> = { b: [3, 2], c: [2, 9] };
  const { running, failDial } = search(answers);
  for (let round = 0; round < 3; round += 1) t.equal(await failDial(), 'a:7601');
  t.strictSame(running.reasons, [
    'b:7601 is node 3',
    'c:7601 has another data directory',
    'd refused',
  ]);
  answers['d'] = [2, 2];
  t.equal(await failDial(), 'a:7601', 'the preferred address gets one more dial');
  t.equal(await failDial(), 'd:7601');
});

t.test('an address of another member is not dialled until this one answers there', async (t) => {
  const answers: Record<string, [number, number]> = { a: [3, 3] };
  const { running, failDial } = search(answers);
  running.onOtherMember();
  for (let round = 0; round < 3; round += 1) t.equal(await failDial(), null);
  answers['a'] = [2, 2];
  await failDial();
  t.equal(await failDial(), 'a:7601');
});
