/** The client of version 0.1.0 is safe beside primitives that it does not know. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t, { type Test } from 'tap';
import * as Library from '../../../src/client/index.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../../src/schema/primitives.js';
import { buildOldCommit, testWithOldBuild, VERSION_0_1_COMMIT } from '../../model/older-build.js';
import { Cluster } from '../harness/cluster.js';
import { waitFor } from '../harness/wait-for.js';

const LONG = { ttlMs: 600_000 };
const SHARED = { ...LONG, mode: 'shared' } as const;
const WHY = { actor: 'test', reason: 'compatibility' };

t.setTimeout(0);

/** It would go on working after a maximum hold, of which it knows nothing. */
async function checkMaximumHold(t: Test, old: Library.Client, client: Library.Client) {
  const refusal = { code: 'BAD_REQUEST', details: { field: 'accepts_hold_max' } };
  await client.policies.set('limited/', { holdMsMax: 600_000 }, WHY);
  await t.rejects(old.acquire('limited/job'), refusal);
  await t.rejects(old.acquire('unlimited', { holdMsMax: 600_000 }), refusal);
  for (const name of ['limited/job', 'unlimited']) t.equal((await client.get(name)).holder, null);
  await (await client.acquire('limited/job')).release();
  await (await old.acquire('unlimited')).release();
}

async function checkStreams(t: Test, old: Library.Client, endpoints: string[]) {
  await using client = await Library.connect({ endpoints, deadlineMs: 60_000 });
  await using successor = await Library.connect({ endpoints, deadlineMs: 60_000 });
  const first = await client.acquire('data', SHARED);
  const events = old.watch('data', { fromRevision: first.token })[Symbol.asyncIterator]();
  const views = old.observe('data')[Symbol.asyncIterator]();
  const nextView = async (): Promise<number> => {
    const { value } = await views.next();
    return value.type === 'leader' ? value.token : 0;
  };
  t.equal(await nextView(), first.token);
  const session = await client.openSession(LONG);
  const second = await client.acquire('data', { ...SHARED, session });
  t.equal(await nextView(), second.token);
  await first.release();
  t.equal(await old.tryAcquire('data'), null, 'one reader is left');
  const { leases } = await successor.takeOverSession({ id: session.id, secret: session.secret });
  const moved = leases[0] as Library.Lease;
  t.equal(await nextView(), moved.token, 'the observer sees no gap up to the take-over');
  t.equal((await old.get('data')).holder?.token, moved.token);
  await moved.release();
  t.equal(await nextView(), 0, 'it sees the lock free after the last reader');
  const seen: string[] = [];
  while (!seen.at(-1)?.startsWith('ended')) {
    const { value } = await events.next();
    if (value.type === 'granted' || value.type === 'ended')
      seen.push(`${value.type} ${value.token}`);
  }
  const granted = [first, second, moved].map(({ token }) => `granted ${token}`);
  t.strictSame(seen, [...granted, `ended ${moved.token}`], 'the watcher sees only the last end');
  await Promise.all([events.return?.(), views.return?.()]);
}

testWithOldBuild(t, 'the released client against nodes with primitives', async (t) => {
  const file = path.join(buildOldCommit('whole', VERSION_0_1_COMMIT), 'src/client/index.js');
  const released: typeof Library = await import(pathToFileURL(file).href);
  const cluster = await Cluster.start({ test: t, nodes: 1, hasHttp: false });
  await waitFor('the feature level', async () => {
    return (await cluster.status(1)).featureLevel >= FEATURE_LEVEL_PRIMITIVES;
  });
  const options = { endpoints: cluster.endpoints, deadlineMs: 60_000 };
  await using old = await released.connect(options);
  await using client = await Library.connect(options);
  await checkMaximumHold(t, old, client);
  await checkStreams(t, old, cluster.endpoints);
});
