/** Work that was written for Redlock's signal stops at a loss, whatever a port passes to it. */
import { once } from 'node:events';
import { inspect } from 'node:util';
import t from 'tap';
import type { Lease } from '../../../../src/client/lease/lease.js';
import { advanced, connected, rejected } from '../fixture.js';

interface RedlockSignal {
  readonly aborted?: boolean;
  readonly error?: Error;
}

const ARGUMENTS = { lease: (lease: Lease) => lease, signal: (lease: Lease) => lease.signal };

for (const [name, argumentOf] of Object.entries(ARGUMENTS)) {
  t.test(`work that gets the ${name} stops, and the call rejects with the loss`, async (t) => {
    const { clock, cluster, client } = await connected();
    let steps = 0;
    const step = (signal: RedlockSignal): void => {
      if (signal.aborted) throw signal.error;
      steps += 1;
    };
    const working = client.withLocks(['a', 'b'], { ttlMs: 3_000 }, async (lease) => {
      const signal = argumentOf(lease) as RedlockSignal;
      step(signal);
      for (const address of cluster.endpoints) cluster.network.blackHole(address);
      await once(lease.signal, 'abort');
      step(signal);
    });
    const error = await rejected(advanced(clock, working), 'LEASE_EXPIRED');
    t.equal(steps, 1);
    t.notOk(error.details.workReturned);
    await advanced(clock, client.close());
  });
}

t.test('`aborted` does not show in a log, in JSON or in a copy of a lease', async (t) => {
  const { clock, client } = await connected();
  const show = (lease: Lease) => [inspect(lease), JSON.stringify(lease), inspect({ ...lease })];
  t.notMatch((await advanced(clock, client.withLock('a', show))).join(), 'aborted');
  await advanced(clock, client.close());
});
