/** A command that streams must not keep in memory what its reader has not taken. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { METADATA_BYTES_MAX } from '../../../src/limits.js';
import { compiledFile } from '../../repo/paths.js';
import { Cli } from '../harness/cli.js';
import { Cluster } from '../harness/cluster.js';

const PROBE = pathToFileURL(compiledFile('test/cluster/harness/unread-probe.ts'));
const LOCKS = 16_000;
const cluster = await Cluster.start({ test: t, nodes: 1, hasHttp: false });
const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
t.teardown(() => client.close({ releaseAll: true }));
const options = { ttlMs: 600_000, metadata: 'm'.repeat(METADATA_BYTES_MAX) };
for (let first = 0; first < LOCKS; first += 1_000) {
  const names = Array.from({ length: 1_000 }, (_, at) => `${first + at}`.padEnd(200, '.'));
  await Promise.all(names.map((name) => client.acquire(name, options)));
}

for (const command of ['audit', 'ls', `watch --prefix= --from 1 --count ${LOCKS + 1}`]) {
  for (const comesBack of [true, false]) {
    t.test(`${command} waits for a reader that ${comesBack ? 'goes on' : 'leaves'}`, async (t) => {
      const words = [...command.split(' '), '--json', '--timeout=60s'];
      const variables = {
        HOLDFAST_ENDPOINTS: cluster.endpointList,
        NODE_OPTIONS: `--import=${PROBE}`,
      };
      const cli = new Cli(t, words, variables);
      cli.child.stdout!.pause();
      await once(cli.child.stderr!, 'data');
      t.equal(cli.err, 'waiting\n');
      if (comesBack) cli.child.stdout!.resume();
      else cli.child.stdout!.destroy();
      const { status, out } = await cli.ended;
      t.equal(status, 0);
      if (comesBack) t.equal(out.match(/"name":"\d/g)?.length, LOCKS);
    });
  }
}

t.test('output that a file takes only in part is a failure', async (t) => {
  const command = [process.execPath, compiledFile('src/cli/main.ts'), 'ls', '100'];
  const words = ['-c', 'ulimit -f 1; exec "$@" > out', 'sh', ...command];
  const env = { ...process.env, HOLDFAST_ENDPOINTS: cluster.endpointList };
  const failure = await promisify(execFile)('sh', words, { env, cwd: t.testdir() }).catch(String);
  t.match(failure, /EFBIG/);
});
