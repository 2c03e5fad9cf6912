/** The TypeScript client's process in a soak; see resident.ts. It takes a rate and a token file. */
import { once, setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '../../../src/client/index.js';
import { messageOf } from '../../../src/collections/error-message.js';
import { Prng } from '../../../src/collections/prng.js';
import type { ResidentCounts } from '../resident.js';

const BURSTS_PER_SECOND = 4;
const WATCHERS = 128;
const WATCH_MS = 60_000;

const [rate = '', tokenFile = ''] = process.argv.slice(2);
const options = {
  endpoints: (process.env['HOLDFAST_ENDPOINTS'] ?? '').split(','),
  tls: { ca: readFileSync(process.env['HOLDFAST_TLS_CA'] ?? '') },
  authToken: () => readFileSync(tokenFile, 'utf8'),
};
const counts: ResidentCounts = { operations: 0, watches: 0, failures: 0 };
const prng = new Prng(1);
const ending = new AbortController();
setMaxListeners(WATCHERS, ending.signal);
const client = await connect(options);
let names = 0;

async function repeat(step: () => Promise<void>): Promise<void> {
  while (!ending.signal.aborted) {
    try {
      await step();
    } catch (error) {
      counts.failures += 1;
      console.error(`TypeScript: ${messageOf(error)}`);
      await delay(1_000);
    }
  }
}

/** Takes and releases a name that nobody has had before. One lease in eight has metadata. */
async function lockOnce(): Promise<void> {
  names += 1;
  const metadata = names % 8 === 0 ? { metadata: 'm'.repeat(prng.below(1_024)) } : {};
  const lease = await client.acquire(`bulk/${names}`, metadata);
  await lease.release();
  counts.operations += 2;
}

let dueMs = performance.now();
/** Bursts that are late follow each other without a pause, until the schedule is met again. */
async function burst(): Promise<void> {
  dueMs += 1_000 / BURSTS_PER_SECOND;
  await Promise.all(Array.from({ length: Number(rate) / 2 / BURSTS_PER_SECOND }, lockOnce));
  await delay(Math.max(0, dueMs - performance.now()));
}

async function watch(): Promise<void> {
  const over = new AbortController();
  const { signal } = over;
  const end = (): void => over.abort();
  const timer = setTimeout(end, WATCH_MS / 2 + prng.below(WATCH_MS));
  ending.signal.addEventListener('abort', end);
  try {
    for await (const _ of client.watch('bell', { signal }));
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    clearTimeout(timer);
    ending.signal.removeEventListener('abort', end);
  }
  counts.watches += 1;
}

/** Gives all watches two events. It uses a new client, so closed clients must be freed too. */
async function ring(): Promise<void> {
  await using own = await connect(options);
  const session = await own.openSession({ ttlMs: 5_000 });
  await using _lease = await own.acquire('bell', { session, waitMs: 10_000 });
  await delay(2_000);
  await session.close();
  await delay(4_000);
}

const report = (): void => console.log(JSON.stringify(counts));
const held = await client.acquire('resident/typescript');
const standby = client.elect('standby/TypeScript', 'typescript', { waitMs: Infinity });
const reports = setInterval(report, 1_000);
const work = [burst, ring, ...Array.from({ length: WATCHERS }, () => watch)].map(repeat);
await once(process.stdin.resume(), 'end');
ending.abort();
await Promise.all(work);
clearInterval(reports);
report();
await (await standby).resign();
await held.renew();
await client.close();
