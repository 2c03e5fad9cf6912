/**
 * The quiet client of the `overload` profile: the shipped client, which holds locks and renews them
 * by itself. It has a thread of its own, because the load fills the generator's event loop.
 */
import { once } from 'node:events';
import { pathToFileURL } from 'node:url';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import type { LoadCredentials } from '../cluster/secured.js';

export interface QuietOptions {
  readonly endpoints: readonly string[];
  readonly credentials: LoadCredentials | undefined;
  /** The client of another build; null for this one. */
  readonly client: string | null;
}

export interface QuietCounts {
  readonly held: number;
  readonly lost: number;
}

/** A third of the default, and the default. */
const TTLS_MS = [10_000, 30_000];
const LOCKS_EACH = 10;

const port = parentPort as MessagePort;
const { endpoints, credentials, client: file } = workerData as QuietOptions;
const { connect }: typeof import('../../src/client/index.js') =
  file === null
    ? await import('../../src/client/index.js')
    : await import(pathToFileURL(file).href);
const secured = credentials && { tls: { ca: credentials.ca }, authToken: credentials.token };
const client = await connect({ endpoints: [...endpoints], ...secured });
const leases = [];
for (const ttlMs of TTLS_MS) {
  const session = await client.openSession({ ttlMs });
  for (let i = 0; i < LOCKS_EACH; i += 1) {
    leases.push(await client.acquire(`load-quiet/${ttlMs}/${i}`, { ttlMs }));
    leases.push(await client.acquire(`load-quiet/session/${ttlMs}/${i}`, { session }));
  }
}
port.postMessage('holding');
await once(port, 'message');
// The cluster's word counts as well as the client's.
const kept = await Promise.all(
  leases.map(async (lease) => {
    if (lease.signal.aborted) return false;
    const { holders } = await client.get(lease.name);
    return holders.some(({ token }) => token === lease.token);
  }),
);
await client.close();
const counts: QuietCounts = { held: kept.length, lost: kept.filter((is) => !is).length };
port.postMessage(counts);
