/** Nodes whose client connections are on I/O threads. */
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { NEEDS_THREADS } from '../unit/net/both-ways.js';
import { Cluster } from './harness/cluster.js';
import { waitFor } from './harness/wait-for.js';

const PRELOAD = new URL('./thread-fault-preload.js', import.meta.url).href;

t.test('a failed thread ends its node, and no lease or wait is lost', NEEDS_THREADS, async (t) => {
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    nodeArguments: () => ['--io-threads', '2'],
    nodeFlags: ['--import', PRELOAD],
  });
  const { endpoints } = cluster;
  const [holder, waiter] = [await connect({ endpoints }), await connect({ endpoints })];
  t.teardown(() =>
    Promise.all([holder.close({ releaseAll: true }), waiter.close({ releaseAll: true })]),
  );
  const lease = await holder.acquire('a', { ttlMs: 600_000 });
  const next = waiter.acquire('a', { waitMs: 600_000 });
  const leader = await cluster.leader();
  const read = async (path: string) => (await fetch(cluster.httpUrl(leader) + path)).text();
  await waitFor('the waiter', async () => JSON.parse(await read('/v1/locks/a')).waiters === 1);
  t.match(await read('/metrics'), /^holdfast_io_thread_connections\{thread="[12]"\} [1-9]/m);

  process.kill(cluster.pid(leader), 'SIGUSR2');
  t.equal(await cluster.ended(leader), `status ${ExitCode.Fault}`);
  t.match(cluster.output(leader), /an I\/O thread has failed: Error: planted fault.*"stopped"/s);
  await cluster.leaderOtherThan(leader);
  await t.resolves(lease.ready());
  await lease.release();
  t.ok((await next).token > lease.token);
});

t.test('a thread that hangs ends its node, even without traffic', NEEDS_THREADS, async (t) => {
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    nodeArguments: () => ['--io-threads', '1'],
    nodeFlags: ['--import', PRELOAD],
    nodeEnvironment: () => ({ THREAD_FAULT: 'hang' }),
  });
  process.kill(cluster.pid(1), 'SIGUSR2');
  t.equal(await cluster.ended(1), `status ${ExitCode.Fault}`);
  t.match(cluster.output(1), 'an I/O thread has failed: it has stalled');
});
