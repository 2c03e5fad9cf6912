/** The job of redlock.ts, ported by the migration guide. */
import { connect, HoldfastError } from '../../../../src/client/index.js';
import { endpoint, keys, mode, sayEnd, ttlMs, work } from './job.js';

const client = await connect({ endpoints: [endpoint] });

if (mode === 'try') {
  const isFree = await client.acquireAll(keys, { holdMsMax: ttlMs, waitMs: 0 }).catch((error) => {
    if (!(error instanceof HoldfastError && error.code === 'LOCK_BUSY')) throw error;
  });
  console.log(isFree ? 'free' : 'busy');
} else if (mode === 'forget') {
  await client.acquireAll(keys, { holdMsMax: ttlMs });
  console.log('holding');
  process.stdin.resume();
} else {
  await sayEnd(client.withLocks(keys, { ttlMs, waitMs: Infinity }, (lease) => work(lease.signal)));
}
