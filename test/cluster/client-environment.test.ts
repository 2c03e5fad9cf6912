/** The client on real sockets, in processes and networks that differ from the usual ones. */

import dns from 'node:dns';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { Cluster } from './harness/cluster.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const PATIENT = { deadlineMs: 60_000 };

t.test('a lock is granted while a test framework has replaced the timers', async (t) => {
  const client = await connect({ endpoints: cluster.endpoints, ...PATIENT });
  const { nextTick } = process;
  const isClient = (): boolean => /src\/client\//.test(new Error().stack?.split('\n')[3] ?? '');
  const restores = [
    t.capture(process, 'nextTick', (...words: Parameters<typeof nextTick>) => {
      if (!isClient()) nextTick(...words);
    }),
    t.capture(globalThis, 'setTimeout', () => undefined),
    t.capture(globalThis, 'setImmediate', () => undefined),
  ];
  const state = await client.withLock('job', PATIENT, (lease) => lease.state);
  const timers = restores.slice(1).flatMap((calls) => calls());
  for (const each of restores) each.restore();
  t.equal(state, 'held');
  t.equal(timers.length, 0);
  await client.close();
});

t.test('connect works when a host name lookup takes longer than one attempt', async (t) => {
  const port = cluster.endpoint(1).split(':')[1];
  t.capture(dns.promises.Resolver.prototype, 'setServers', () => {
    throw new Error('this test has no name server');
  });
  t.capture(
    dns,
    'lookup',
    (_name: string, options: dns.LookupOptions, done: (...all: unknown[]) => void) => {
      const result =
        options.all === true ? [[{ address: '127.0.0.1', family: 4 }]] : ['127.0.0.1', 4];
      void delay(1_200).then(() => done(null, ...result));
    },
  );
  await using client = await connect({ endpoints: `locks.test:${port}`, ...PATIENT });
  t.match(client.clusterId, /^[0-9a-f]{32}$/);
});

t.test('a name that begins with U+FEFF is read as it is, and lists end', async (t) => {
  await using client = await connect({ endpoints: cluster.endpoints, ...PATIENT });
  const names = ['job', '\ufeffjob', `\ufeff${'long'.repeat(40)}`];
  for (const name of names) await client.acquire(name, { ttlMs: 600_000, ...PATIENT });
  const listed: string[] = [];
  for await (const { name } of client.list('', { pageSize: 1 })) if (listed.push(name) > 9) break;
  t.strictSame(listed, names);
  const answer = await fetch(`${cluster.httpUrl(1)}/v1/locks`);
  const { locks } = (await answer.json()) as { locks: { name: string }[] };
  t.strictSame(
    locks.map(({ name }) => name),
    names,
  );
  const audited = new Set<string>();
  for await (const page of client.audit({ from: 'oldest', follows: false })) {
    for (const { type, name } of page.events) if (type !== 'jumped') audited.add(name);
  }
  t.strictSame([...audited], names);
  for await (const item of client.watchPrefix('\ufeffl', { fromRevision: 1 })) {
    if (item.type !== 'granted') continue;
    t.equal(item.name, names[2]);
    break;
  }
  t.equal((await client.explain({ name: '\ufeffjob' })).name, '\ufeffjob');
});
