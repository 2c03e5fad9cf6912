/** Named clients that hold, queue for and release locks, so that the dashboard has data to show. */
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '../../../src/client/index.js';

const CLIENTS = ['billing-7f9c', 'scheduler-1', 'scheduler-2', 'indexer-a', 'deploy-runner'];
const BUSY = ['orders/checkout', 'cache/rebuild', 'mail/outbox', 'search/reindex', 'ledger/close'];
const TTL_MS = 3_600_000;

/** Resolves with a function that stops the clients. */
export async function startWorkload(endpoints: readonly string[], locks: number) {
  const clients = await Promise.all(
    CLIENTS.map((clientName) => connect({ endpoints, clientName })),
  );
  const clientAt = (at: number) => clients[at % clients.length]!;
  for (let from = 0; from < locks; from += 500) {
    const batch = Array.from({ length: Math.min(500, locks - from) }, (_, at) => from + at);
    await Promise.all(batch.map((at) => clientAt(at).acquire(`tenants/${10_000 + at}/sync`)));
  }
  for (const [at, name] of ['jobs/nightly-report', 'deploy/production', 'db/migrate'].entries()) {
    await clientAt(at + 1).acquire(name, { ttlMs: TTL_MS, metadata: `run ${4_711 + at}` });
    for (let waiter = 0; waiter < 3 - at; waiter += 1) {
      const options = { waitMs: 600_000 };
      void clientAt(at + 2 + waiter)
        .acquire(name, options)
        .catch(() => undefined);
    }
  }
  let isRunning = true;
  const work = async (worker: number): Promise<void> => {
    for (let round = worker; isRunning; round += 1) {
      const own = `queue/partition-${(round * worker) % 7}`;
      const name = BUSY[Math.floor(Math.sqrt((round * 7 + worker) % 64))] ?? own;
      await clientAt(worker).withLock(name, { waitMs: 10_000 }, () => delay(5));
      if (round % 3 === 0) await clientAt(worker).get(name);
      await delay(60 + 40 * Math.sin(Date.now() / 6_000));
    }
  };
  const workers = Array.from({ length: 10 }, (_, worker) => work(worker).catch(() => undefined));
  return async (): Promise<void> => {
    isRunning = false;
    await Promise.all(workers);
    await Promise.all(clients.map((client) => client.close()));
  };
}
