/** The job on Redlock. */
import { createRequire } from 'node:module';
import { endpoint, keys, mode, sayEnd, ttlMs, work } from './job.js';

// Redlock's package hides its types from ES modules.
const require = createRequire(import.meta.url);
const [Redis, Redlock] = [require('ioredis').default, require('redlock').default];
const redlock = new Redlock([new Redis(endpoint)]);

if (mode === 'try') {
  const isFree = await redlock.acquire(keys, ttlMs, { retryCount: 0 }).catch((error: Error) => {
    if (error.name !== 'ExecutionError') throw error;
  });
  console.log(isFree ? 'free' : 'busy');
} else if (mode === 'forget') {
  await redlock.acquire(keys, ttlMs);
  console.log('holding');
} else {
  await sayEnd(redlock.using(keys, ttlMs, { retryCount: -1 }, work));
}
