/** A search tries every address of a host name, and a client resolves its nodes' names early. */
import t from 'tap';
import { LEARN_NAMES_MS } from '../../../../src/client/bounds.js';
import { connectWith } from '../../../../src/client/connect.js';
import { type Dial, splitAddress } from '../../../../src/wire/client/transport.js';
import { FakeClock } from '../fake-clock.js';
import { FakeCluster } from '../fake-cluster.js';
import { advanced, rejected } from '../fixture.js';

const NAME = 'locks.test:7400';

/** `behind` maps each address of NAME to a node's id, or to 0 if it hangs. Nothing else answers. */
function named(behind: readonly number[]) {
  const clock = new FakeClock();
  const cluster = new FakeCluster(clock, 3);
  const { network } = cluster;
  const ips = behind.map((_node, at) => `10.0.0.${at}`);
  const learned: string[] = [];
  network.servers.set('hung:1', { onRequest: () => undefined, onHangUp: () => undefined });
  const dial: Dial = (endpoint, events) => {
    if (endpoint.host !== 'locks.test') return network.dial({ host: 'nowhere', port: 1 }, events);
    const node = behind[ips.indexOf(endpoint.ip ?? ips[0]!)]!;
    if (endpoint.ip === undefined) setImmediate(() => events.onOtherAddresses?.(ips.slice(1)));
    return network.dial(splitAddress(node === 0 ? 'hung:1' : cluster.address(node)), events);
  };
  const names = {
    learn: (host: string) => learned.push(host),
    explain: (_: string, why: string) => why,
  };
  const connect = (endpoints: string, through: Dial = dial) =>
    connectWith(
      { endpoints, deadlineMs: 3_000 },
      { clock, dial: Object.assign(through, { names }) },
    );
  return { clock, cluster, connect, learned };
}

for (const behind of [
  [0, 1],
  [0, 0, 0, 0, 1],
  [2, 0, 3, 1],
]) {
  t.test(`the leader is found behind the addresses ${behind}`, async (t) => {
    const { clock, connect } = named(behind);
    const client = await advanced(clock, connect(NAME), 900);
    t.equal((await advanced(clock, client.acquire('a'))).state, 'held');
    await advanced(clock, client.close());
  });
}

t.test('an error lists a name once', async (t) => {
  const { clock, connect } = named([0, 0, 0]);
  const { message } = await rejected(advanced(clock, connect(NAME)), 'NO_QUORUM');
  t.equal(message.split(NAME).length, 2, message);
});

t.test('the names of all members are resolved, from outside their network later', async (t) => {
  const inside = named([]);
  const hosts = inside.cluster.endpoints.map((address) => splitAddress(address).host);
  const connecting = inside.connect(inside.cluster.address(1), inside.cluster.network.dial);
  await advanced(inside.clock, (await advanced(inside.clock, connecting)).close());
  t.strictSame(inside.learned, hosts);
  const { clock, connect, learned } = named([1]);
  const client = await advanced(clock, connect(NAME));
  t.equal(learned.length, 0);
  await clock.advance(LEARN_NAMES_MS);
  t.strictSame(learned, ['locks.test', ...hosts]);
  await advanced(clock, client.close());
});
