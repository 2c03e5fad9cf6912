/** `holdfast dev --shards` and `startCluster({ shards })`. */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { type ConnectOptions, connect } from '../../../src/client/index.js';
import { startCluster } from '../../../src/testing/index.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { startDev } from '../harness/dev-run.js';
import { reserveTwoBlocks } from '../harness/ports.js';
import { LONG } from './sharded.js';

t.setTimeout(0);

async function shardsUsed(options: ConnectOptions): Promise<string[]> {
  await using client = await connect(options);
  const used = [...'abcdefghijklmnop'].map((name) =>
    client.withLock(name, LONG, ({ shard }) => shard),
  );
  return [...new Set(await Promise.all(used))].sort();
}

t.test('dev spreads the names, and keeps its shards on other ports', async (t) => {
  const directory = t.testdir({});
  for (const flags of [['--nodes', '1', '--shards', '2', '--auth'], []]) {
    const port = await reserveTwoBlocks();
    const dev = await startDev(t, directory, port, ['--tls', ...flags]);
    const authToken = readFileSync(`${directory}/admin.token`, 'utf8').trim();
    const tls = { ca: readFileSync(`${directory}/certs/ca.crt`, 'utf8') };
    t.same(await shardsUsed({ endpoints: `127.0.0.1:${port + 11}`, authToken, tls }), [
      'main',
      's1',
    ]);
    dev.child.kill('SIGTERM');
    const out = new RegExp(`shard s1 .* http https://127.0.0.1:${port + 111}\\n`);
    matchExactly(t, await dev.ended, { status: 0, out });
    const other = ['dev', '--data', directory, '--base-port', `${port}`, '--shards', '3'];
    matchExactly(t, await runInProcess(other), { status: 64, err: /has 2, not 3/ });
  }
});

t.test('startCluster starts shards', async (t) => {
  await using cluster = await startCluster({ shards: 3, tls: true, auth: true });
  const { endpoints, tls, authToken } = cluster;
  t.same(await shardsUsed({ endpoints, tls, authToken }), ['main', 's1', 's2']);
  await t.rejects(startCluster({ shards: 0 }), { message: /shards must be a whole number/ });
});
