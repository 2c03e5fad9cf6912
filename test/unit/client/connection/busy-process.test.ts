/** Hundreds of clients in one process make each other's handshakes slow. */
import t from 'tap';
import {
  HELLO_TIMEOUT_MS,
  SEEK_BACKOFF_MS_MAX,
  SEEK_STAGGER_MS,
} from '../../../../src/client/bounds.js';
import { settle } from '../fake-clock.js';
import { advanced, connected } from '../fixture.js';

t.test('a client connects again although each turn of its process takes 700 ms', async (t) => {
  const { clock, cluster, client } = await connected(1);
  for (const wire of [...cluster.network.wires]) wire.reset();
  let outcome: unknown;
  client.get('a', { deadlineMs: 60_000 }).then(
    ({ name }) => (outcome = name),
    (error: unknown) => (outcome = error),
  );
  // Bytes take two turns in each direction, as they do with the round trip of TLS.
  cluster.network.latencyMs = 701;
  while (outcome === undefined) {
    await settle();
    clock.stall(700);
    await clock.advance(0);
  }
  t.equal(outcome, 'a');
  await advanced(clock, client.close());
});

t.test('a silent node alone does not make the client more patient', async (t) => {
  const { clock, cluster, client } = await connected(1);
  const { network } = cluster;
  for (const wire of [...network.wires]) {
    network.blackHole(wire.address);
    wire.reset();
  }
  const answer = client.get('a', { deadlineMs: 60_000 });
  await clock.advance(20_000);
  t.ok(network.dials.length > 20_000 / (HELLO_TIMEOUT_MS + SEEK_BACKOFF_MS_MAX));
  network.blackHoles.clear();
  t.equal((await advanced(clock, answer)).name, 'a');
  await advanced(clock, client.close());
});

t.test('a busy process reads its handshake before it dials further nodes', async (t) => {
  const { clock, cluster, client } = await connected(5);
  const { network } = cluster;
  const before = network.dials.length;
  for (const wire of [...network.wires]) wire.reset();
  // As in Node, each turn runs its timers first, and then reads its sockets.
  const unread: (() => void)[] = [];
  network.later = (deliver) => void unread.push(deliver);
  let outcome: unknown;
  client.get('a', { deadlineMs: 60_000 }).then(
    ({ name }) => (outcome = name),
    (error: unknown) => (outcome = error),
  );
  for (let turn = 0; turn < 40 && outcome === undefined; turn += 1) {
    await settle();
    clock.stall(1_200);
    await clock.advance(0);
    for (const deliver of unread.splice(0)) deliver();
  }
  t.equal(outcome, 'a');
  t.ok(network.dials.length - before <= 2, 'it dials one node, and the leader that this one names');
  await advanced(clock, client.close());
});

t.test('one long pause of the process hardly delays the step past a silent node', async (t) => {
  const { clock, cluster, client } = await connected(5);
  const { network } = cluster;
  const before = network.dials.length;
  for (const address of network.servers.keys()) network.blackHoles.add(address);
  for (const wire of [...network.wires]) wire.reset();
  const answer = client.get('a', { deadlineMs: 60_000 });
  await clock.until(() => network.dials.length > before, 1_000);
  clock.stall(2_500);
  await clock.advance(SEEK_STAGGER_MS);
  t.ok(network.dials.length > before + 1);
  network.blackHoles.clear();
  t.equal((await advanced(clock, answer)).name, 'a');
  await advanced(clock, client.close());
});
