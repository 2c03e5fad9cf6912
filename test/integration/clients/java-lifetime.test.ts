/** What a Java client meets in a long life: expiring tokens, restored shards and a new cluster. */
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import net, { type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import t, { type Test } from 'tap';
import { tokenIdOf } from '../../../src/net/bearer-token.js';
import { splitAddress } from '../../../src/wire/client/transport.js';
import { Adapter } from '../../clients/adapter.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Operator } from '../../cluster/security/operator.js';
import { LONG, Sharded } from '../../cluster/shards/sharded.js';
import { compiledFile } from '../../repo/paths.js';
import { scratchDirectory } from '../package/project.js';

type TokenRow = { token_id: string; last_used_at: number | null };

t.setTimeout(0);
const command = await buildAdapter('java', scratchDirectory(t));

async function connect(t: Test, endpoints: string[], more = {}) {
  const adapter = new Adapter(command);
  t.teardown(() => adapter.signal('SIGKILL'));
  await adapter.call('connect', { endpoints, deadline_ms: LONG.deadlineMs, ...more });
  const acquire = async (name: string) => {
    const terms = { names: [name], ttl_ms: LONG.ttlMs, wait_ms: LONG.waitMs };
    const { id, result } = adapter.start('acquire', terms);
    return { lease: id, token: (await result).token };
  };
  return { adapter, acquire };
}

/** Passes each connection to `target`, and records what the client sends on it. */
async function forward(t: Test, target: Cluster) {
  const connections: { sent: string }[] = [];
  const server = net.createServer((socket) => {
    const connection = { sent: '' };
    connections.push(connection);
    const { host, port } = splitAddress(forwarder.target.endpoint(1));
    pipeline(socket, net.connect(port, host), socket, () => undefined);
    socket.on('data', (bytes) => {
      connection.sent += bytes.toString('latin1');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const forwarder = { target, connections, endpoints };
  return forwarder;
}

function replace(file: string, text: string): void {
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
}

t.test('a client presents each new token before the last one expires', async (t) => {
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
  const { adapter, acquire } = await connect(t, cluster.endpoints, { token_file: tokenFile });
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

t.test('a client outlasts the restore of each shard in turn', async (t) => {
  const shards = await Sharded.start({ test: t }, 2);
  await shards.json('shard', 'move', 's1/', '--to', 's1');
  const { adapter, acquire } = await connect(t, shards.main.endpoints);
  for (const name of ['s1', 'main']) {
    const backup = await shards.backUp(name);
    const old = await acquire(`${name}/lock`);
    const { endpointList } = await shards.restore(name, backup);
    await shards.json('shard', 'rejoin', '--at', endpointList, '--grace', '1s', '--timeout', '60s');
    const { token } = await acquire(`${name}/lock`);
    t.ok(token > old.token, name);
    await t.rejects(adapter.call('release', { lease: old.lease }), /restored or removed/);
    t.strictSame((await adapter.call('get', { name: `${name}/lock` })).tokens, [token]);
  }
});

t.test('a client takes no lock at a cluster that has replaced its own', async (t) => {
  const [own, other] = await Promise.all([1, 2].map(() => Cluster.start({ test: t, nodes: 1 })));
  const forwarder = await forward(t, own!);
  const { acquire } = await connect(t, forwarder.endpoints);
  await acquire('first');
  forwarder.target = other!;
  await own!.kill(1);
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
