/**
 * HAProxy passes each message of a stream on at once, on a listener without TLS. The test reads
 * the flags with which HAProxy sends, so it measures no time.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { HttpClient, SseClient } from '../../cluster/harness/http-client.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { readPage } from '../../docs/markdown.js';
import { runTool } from '../../guards/servers/daemon.js';
import { projectFile } from '../../repo/paths.js';
import { findProgram } from '../cluster/programs.js';
import { example, startProxy } from './proxy.js';

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const shim = path.join(teardown.directory(), 'cork-shim.so');
await runTool('cc', ['-shared', '-fPIC', '-o', shim, projectFile('test/shim/cork-shim.c')]);
const cluster = await Cluster.start({ test: t, nodes: 3 });
const client = new HttpClient();
t.teardown(() => client.close());

/** The shipped defaults, with a listener without TLS. */
function shipped(port: number): string {
  const [defaults] = readPage('docs/deploy/haproxy.cfg').split(/^listen /m);
  const node = new URL(cluster.httpUrl(1)).host;
  return `${defaults}listen plain\n  bind 127.0.0.1:${port}\n  server node ${node}\n`;
}

/** Watches a grant through HAProxy, and says whether the kernel was told to hold the event back. */
async function delaysEvent(t: Test, configOf: (port: number) => string): Promise<boolean> {
  const [port = 0] = await reservePorts(1);
  const log = path.join(teardown.directory(), 'corked');
  writeFileSync(log, '');
  const wordsFor = (directory: string): string[] => {
    const file = path.join(directory, 'haproxy.cfg');
    writeFileSync(file, configOf(port));
    const haproxy = findProgram('haproxy', 'haproxy');
    return [`LD_PRELOAD=${shim}`, `CORK_LOG=${log}`, haproxy, '-db', '-f', file];
  };
  const lock = `${await startProxy(t, 'env', wordsFor, port)}/v1/locks/${port}`;
  const events = new SseClient(`${lock}/watch`);
  t.teardown(() => events.close());
  await waitFor('the watch to begin', () => events.messages.length > 0);
  t.equal((await client.post(`${lock}/acquire`, { ttl_ms: 600_000 })).status, 200);
  await waitFor('the event', () => events.events.length > 0);
  return readFileSync(log, 'utf8').includes('event: granted');
}

for (const [name, configOf] of Object.entries({
  'the shipped defaults': shipped,
  'the example of the guide': (port: number) => example('haproxy', cluster, port),
})) {
  t.test(`HAProxy with ${name} holds no event back`, async (t) => {
    t.equal(await delaysEvent(t, configOf), false);
    const without = (port: number) => configOf(port).replace('option http-no-delay', '');
    t.equal(await delaysEvent(t, without), true, 'it does without http-no-delay');
  });
}
