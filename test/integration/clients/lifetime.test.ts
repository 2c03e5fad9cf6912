/**
 * What the Python, Go and Java clients meet in a long life. They refuse a cluster that replaced
 * theirs, but not a restored shard, and the Java client logs in again before its token expires.
 */
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { tokenIdOf } from '../../../src/net/bearer-token.js';
import type { ShardRecord } from '../../../src/schema/shards/layout.js';
import { Adapter } from '../../clients/adapter.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Operator } from '../../cluster/security/operator.js';
import { LONG, Sharded } from '../../cluster/shards/sharded.js';
import { compiledFile } from '../../repo/paths.js';
import { scratchDirectory } from '../package/project.js';
import { Caller, HEADER } from './balanced-caller.js';
import { connectJava, forward } from './java-caller.js';

type TokenRow = { token_id: string; last_used_at: number | null };

/** More than a client needs to find that its session is gone, open another and acquire. */
const ATTEMPTS = 6;

t.setTimeout(0);
const [shards, other, python, go, java] = await Promise.all([
  Sharded.start({ test: t }, 1),
  Cluster.start({ test: t, nodes: 1 }),
  buildAdapter('python', scratchDirectory(t)),
  buildAdapter('go', scratchDirectory(t)),
  buildAdapter('java', scratchDirectory(t)),
]);

/** Each HTTP client holds a lease of main. */
function connectAll(t: Test): Promise<Caller[]> {
  return Promise.all(
    Object.entries({ python, asyncio: python, go }).map(async ([name, command]) => {
      const caller = new Caller(name, new Adapter(command), shards.main);
      const { adapter, balancer } = caller;
      t.teardown(() => {
        adapter.signal('SIGKILL');
        balancer.close().closeAllConnections();
      });
      await once(balancer.listen(0, '127.0.0.1'), 'listening');
      const endpoints = [`http://127.0.0.1:${(balancer.address() as AddressInfo).port}`];
      await adapter.call('connect', { endpoints, deadline_ms: LONG.deadlineMs });
      await caller.acquire();
      return caller;
    }),
  );
}

/** An acquire goes on trying while it meets the other cluster, and succeeds at the client's own. */
async function meetOther(t: Test, caller: Caller): Promise<void> {
  const { revision } = await other.status(1);
  Object.assign(caller, { target: other, requests: 0 });
  if (caller.dropsHeader) caller.balancer.closeAllConnections();
  let isGranted = false;
  const granted = caller.acquire().then(() => {
    isGranted = true;
  });
  await Promise.race([
    granted,
    waitFor('attempts', () => isGranted || caller.requests >= ATTEMPTS),
  ]);
  t.notOk(isGranted, `${caller.name} gets no lease from the other cluster`);
  caller.target = shards.main;
  await granted;
  t.equal((await other.status(1)).revision, revision, 'and changes nothing there');
}

for (const [name, behaviour] of Object.entries({
  'a new connection is checked, also where a proxy removes the header': { dropsHeader: true },
  'the header protects a connection that a load balancer keeps open': {},
  'a proxy may close each connection after one answer': { closesConnections: true },
})) {
  t.test(name, async (t) => {
    const callers = await connectAll(t);
    await Promise.all(callers.map((caller) => meetOther(t, Object.assign(caller, behaviour))));
  });
}

t.test('every request but the check names the cluster, also that for a stream', async (t) => {
  for (const caller of await connectAll(t)) {
    const { token } = await caller.acquire(caller.name);
    const { items } = caller.adapter.start('watch', { name: caller.name, revision: token });
    await waitFor('the event', () => items.length > 0);
    t.strictSame([...caller.pathsWithoutHeader], ['/v1/shards'], caller.name);
  }
});

t.test('clients outlast a new shard, and then the restore of each shard in turn', async (t) => {
  const callers = await connectAll(t);
  const acquireAt = async (target: Cluster): Promise<void> => {
    for (const caller of callers)
      await t.resolves(Object.assign(caller, { target }).acquire(), caller.name);
  };
  await acquireAt(await shards.add('s1'));
  await shards.json('shard', 'move', 's1/', '--to', 's1');
  const { adapter, acquire } = await connectJava(t, java, shards.main.endpoints);
  await acquire('s1/first');
  // In the last round, a client finds its first shard through one that was itself restored.
  for (const [round, name] of ['main', 's1', 'main'].entries()) {
    const lock = `${name}/lock-${round}`;
    const layout: ShardRecord[] = (await shards.json('shard', 'list')).shards;
    const ids = layout.map(({ cluster_id }) => cluster_id);
    t.match(ids.join(), /^\w{32},\w{32}$/);
    const backup = await shards.backUp(name);
    const old = await acquire(lock);
    const restored = await shards.restore(name, backup);
    const asked = await fetch(`${restored.httpUrl(1)}/v1/shards`, {
      headers: { [HEADER]: ids.join() },
    });
    t.match(await asked.text(), /another cluster/, 'a copy that has not rejoined refuses');
    await shards.rejoin('--at', restored.endpointList, '--timeout', '60s');
    if (name === 's1') for (const { balancer } of callers) balancer.closeAllConnections();
    await acquireAt(restored);

    const { token } = await acquire(lock);
    t.ok(token > old.token, `java, in ${name}`);
    await t.rejects(adapter.call('release', { lease: old.lease }), /restored or removed/);
    t.strictSame((await adapter.call('get', { name: lock })).tokens, [token]);
  }
});

t.test('a Java client takes no lock at a cluster that has replaced its own', async (t) => {
  const own = await Cluster.start({ test: t, nodes: 1 });
  const forwarder = await forward(t, own);
  const { acquire } = await connectJava(t, java, forwarder.endpoints);
  await acquire('first');
  forwarder.target = other;
  await own.kill(1);
  const before = forwarder.connections.length;
  let isGranted = false;
  const second = acquire('second').then(() => {
    isGranted = true;
  });
  await Promise.race([
    second,
    waitFor('attempts', () => forwarder.connections.length > before + 3),
  ]);
  t.notOk(isGranted);
  t.notMatch(forwarder.connections.map(({ sent }) => sent).join(), /second/);
  second.catch(() => undefined);
});

function replace(file: string, text: string): void {
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
}

t.test('a Java client presents each new token before the last one expires', async (t) => {
  const directory = scratchDirectory(t);
  const [clock, tokenFile] = [`${directory}/clock`, `${directory}/token`];
  let nowMs = Date.now();
  replace(clock, `=${nowMs}`);
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    nodeFlags: [`--import=${compiledFile('test/cluster/harness/shifted-clock.ts')}`],
    nodeEnvironment: () => ({ TEST_CLOCK_FILE: clock }),
  });
  const operator = await Operator.of(t, cluster);
  await operator.enable();
  const issue = async (): Promise<string> => {
    const terms = { expires_at: nowMs + 800 };
    const { token } = await operator.change('/v1/auth/principals/root/tokens', terms);
    replace(tokenFile, token);
    return token;
  };
  await issue();
  const { adapter, acquire } = await connectJava(t, java, cluster.endpoints, {
    token_file: tokenFile,
  });
  const { lease, token } = await acquire('held');
  for (let round = 0; round < 3; round += 1) {
    nowMs += 500;
    replace(clock, `=${nowMs}`);
    const next = await issue();
    // The old token cannot expire meanwhile, because the node's clock stands still.
    await waitFor('the login', async () => {
      const [root] = (await operator.get('/v1/auth/principals')).json.principals;
      return root.tokens.some(
        (each: TokenRow) => each.token_id === tokenIdOf(next) && each.last_used_at,
      );
    });
  }
  t.strictSame((await adapter.call('get', { name: 'held' })).tokens, [token]);
  await t.resolves(adapter.call('release', { lease }));
});
