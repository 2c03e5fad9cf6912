/** The Python and Go clients refuse a cluster that replaced theirs, but not a restored shard. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import t, { type Test } from 'tap';
import type { ShardRecord } from '../../../src/schema/shards/layout.js';
import { Adapter } from '../../clients/adapter.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Sharded } from '../../cluster/shards/sharded.js';
import { scratchDirectory } from '../package/project.js';

const HEADER = 'holdfast-cluster';
/** More than a client needs to find that its session is gone, open another and acquire. */
const ATTEMPTS = 6;

/** One client behind a load balancer of its own, which passes each request to `target`. */
class Caller {
  requests = 0;
  /** The nodes then behave like those of version 0.3.0. */
  dropsHeader = false;
  closesConnections = false;
  readonly pathsWithoutHeader = new Set<string | undefined>();
  readonly balancer = http.createServer({ keepAliveTimeout: 0 }, (...both) => this.pass(...both));

  constructor(
    readonly name: string,
    readonly adapter: Adapter,
    public target: Cluster,
  ) {}

  /** The Python adapter runs an abortable acquire with the asyncio client. */
  acquire(name: string = randomUUID()) {
    const terms = { ttl_ms: LONG.ttlMs, wait_ms: LONG.waitMs, abortable: this.name === 'asyncio' };
    return this.adapter.call('acquire', { names: [name], ...terms });
  }

  private pass(request: http.IncomingMessage, response: http.ServerResponse): void {
    const { method, headers, url } = request;
    this.requests += 1;
    if (!(HEADER in headers)) this.pathsWithoutHeader.add(url);
    if (this.dropsHeader) delete headers[HEADER];
    const passed = http.request(this.target.httpUrl(1) + url, { method, headers, agent: false });
    passed.on('error', () => response.destroy());
    passed.on('response', (answer) => {
      const connection = this.closesConnections ? 'close' : 'keep-alive';
      response.writeHead(answer.statusCode!, { ...answer.headers, connection });
      pipeline(answer, response, () => undefined);
    });
    request.pipe(passed);
  }
}

t.setTimeout(0);
const [shards, other, python, go] = await Promise.all([
  Sharded.start({ test: t }, 1),
  Cluster.start({ test: t, nodes: 1 }),
  buildAdapter('python', scratchDirectory(t)),
  buildAdapter('go', scratchDirectory(t)),
]);

/** Each client holds a lease of main. */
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
  'a new connection is checked, also where nodes ignore the header': { dropsHeader: true },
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
  for (const name of ['main', 's1']) {
    const layout: ShardRecord[] = (await shards.json('shard', 'list')).shards;
    const ids = layout.map(({ cluster_id }) => cluster_id);
    t.match(ids.join(), /^\w{32},\w{32}$/);
    const restored = await shards.restore(name, await shards.backUp(name));
    const asked = await fetch(`${restored.httpUrl(1)}/v1/shards`, {
      headers: { [HEADER]: ids.join() },
    });
    t.match(await asked.text(), /another cluster/, 'a copy that has not rejoined refuses');
    await shards.json(
      'shard',
      'rejoin',
      '--at',
      restored.endpointList,
      '--grace',
      '1s',
      '--timeout',
      '60s',
    );
    if (name === 's1') for (const { balancer } of callers) balancer.closeAllConnections();
    await acquireAt(restored);
  }
});
