/**
 * A program that starts with a burst, and then takes and releases locks for a while. It prints how
 * many bytes for each of those operations ended up in V8's old generation.
 *
 * Arguments: the node's address, `acquire` or `withLock`, the size of the burst, and the cycles.
 */
import { connect } from '../../src/client/index.js';
import { Deferred } from '../../src/client/results.js';
import { countOldBytes } from './old-generation.js';

const CALLERS = 16;
const [endpoints = '', way, burst, cycles] = process.argv.slice(2);
const options = { ttlMs: 600_000, deadlineMs: 60_000 };
const client = await connect({ endpoints, deadlineMs: options.deadlineMs });

async function cycle(name: string, work: () => unknown): Promise<void> {
  if (way === 'withLock') {
    await client.withLock(name, options, work);
    return;
  }
  const lease = await client.acquire(name, options);
  await work();
  await lease.release();
}

/** All locks are requested at once, held together, and released at once. */
async function runBurst(count: number): Promise<void> {
  const all = new Deferred<void>();
  let held = 0;
  const hold = (): Promise<void> => {
    if (++held === count) all.resolve();
    return all.promise;
  };
  await Promise.all(Array.from({ length: count }, (_, at) => cycle(`burst/${at}`, hold)));
}

async function runCycles(count: number): Promise<void> {
  let left = count;
  const caller = async (_: unknown, at: number): Promise<void> => {
    while (left-- > 0) await cycle(`steady/${at}`, () => undefined);
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
}

await runCycles(CALLERS);
await runBurst(Number(burst));
// Only optimised code allocates in the old generation directly.
await runCycles(Number(cycles));
const stop = countOldBytes();
await runCycles(Number(cycles));
console.log(Math.round(stop() / (2 * Number(cycles))));
await client.close();
