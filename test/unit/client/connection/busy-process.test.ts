/** Hundreds of clients in one process make each other's handshakes slow. */
import t from 'tap';
import { HELLO_TIMEOUT_MS, SEEK_BACKOFF_MS_MAX } from '../../../../src/client/bounds.js';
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
