/** `startCluster` of holdfast/testing. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t from 'tap';
import { connect } from '../../src/client/index.js';
import { startCluster } from '../../src/testing/index.js';
import { codeBlocks, readPage } from '../docs/markdown.js';
import { compiledFile, projectRoot } from '../repo/paths.js';
import { childrenOf, isAlive } from './harness/process-state.js';
import { waitFor } from './harness/wait-for.js';

t.test('clusters are real and separate, and stop leaves nothing behind', async (t) => {
  const clusters = await Promise.all([
    startCluster(),
    startCluster({ settings: { leaseTtlMsLeast: 100 } }),
  ]);
  const statuses: number[] = [];
  for (const { endpoints, httpUrl } of clusters) {
    const client = await connect({ endpoints });
    await client.acquire('same-name', { ttlMs: 600_000, waitMs: 0 });
    const headers = { 'content-type': 'application/json', 'idempotency-key': 'short' };
    const init = { method: 'POST', headers, body: '{"ttl_ms":100}' };
    statuses.push((await fetch(`${httpUrl}/v1/locks/short/acquire`, init)).status);
    await client.close({ releaseAll: true });
  }
  t.strictSame(statuses, [400, 200], 'the setting is that of the second cluster');
  t.equal(childrenOf(process.pid).length, 2);
  await Promise.all([clusters[0].stop(), clusters[0].stop(), clusters[1][Symbol.asyncDispose]()]);
  t.strictSame(childrenOf(process.pid), []);
  t.notOk(clusters.some(({ directory }) => existsSync(directory)));
});

t.test('the example of docs/guide/testing.md runs', async (t) => {
  const example = codeBlocks(readPage('docs/guide/testing.md')).find(
    ({ language }) => language === 'js',
  );
  const words = ['--input-type=module', '-e', example?.text ?? ''];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: projectRoot });
  t.match(stdout, /^\d+\n$/);
});

t.test('bad options are rejected with the reason', async (t) => {
  await t.rejects(startCluster({ settings: { ttl: 1 } }), /did not start: .*Names: lease/);
  await t.rejects(startCluster({ nodes: 3 } as never), /there is no option nodes/);
  await t.rejects(startCluster(null as never), /options must be an object/);
  await t.rejects(startCluster({ settings: [] as never }), /settings must be an object/);
  t.strictSame(childrenOf(process.pid), []);
});

for (const [how, ending] of [
  ['forgets to stop it', ''],
  ['is killed', "process.kill(process.pid, 'SIGKILL');"],
]) {
  t.test(`the node ends with a program that ${how}`, async (t) => {
    const directory = t.testdir({});
    const entry = pathToFileURL(compiledFile('src/testing/index.ts'));
    const processes = pathToFileURL(compiledFile('test/cluster/harness/process-state.ts'));
    const program = `import { writeSync } from 'node:fs'; import { startCluster } from '${entry}';
      import { childrenOf } from '${processes}';
      const withDescendants = (pid) => [pid, ...childrenOf(pid).flatMap(withDescendants)];
      await startCluster();
      writeSync(1, childrenOf(process.pid).flatMap(withDescendants).join()); ${ending}`;
    const words = ['--input-type=module', '-e', program];
    const env = { ...process.env, TMPDIR: directory };
    const { stdout } = await promisify(execFile)(process.execPath, words, { env }).catch((e) => e);
    t.match(stdout, /^\d+(,\d+)*$/);
    // A node closes its ports before its files.
    await waitFor('the node to end', () => !stdout.split(',').map(Number).some(isAlive));
    if (ending === '') t.strictSame(readdirSync(directory), []);
  });
}

t.test('it starts in a test suite that forbids HTTP requests', async (t) => {
  const entry = pathToFileURL(compiledFile('src/testing/index.ts'));
  const program = `import http from 'node:http'; import https from 'node:https';
    import { syncBuiltinESMExports } from 'node:module';
    const forbid = () => { throw new Error('this suite allows no HTTP requests'); };
    http.get = http.request = https.get = https.request = globalThis.fetch = forbid;
    syncBuiltinESMExports();
    const { startCluster } = await import('${entry}');
    const cluster = await startCluster({ shards: 2, tls: true, auth: true });
    await cluster.stop();
    console.log('started');`;
  const words = ['--input-type=module', '-e', program];
  t.equal((await promisify(execFile)(process.execPath, words)).stdout, 'started\n');
});
