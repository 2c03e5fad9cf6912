/** uWebSockets.js cannot bound its connections, and its callers still cannot end a node. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import net from 'node:net';
import t, { type Test } from 'tap';
import { UWS_OPEN_FILES_LEAST } from '../../../src/server/limits.js';
import { splitAddress } from '../../../src/wire/client/transport.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { withOpenFiles } from '../../cluster/harness/open-files.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { uwsSkip } from '../../cluster/http/engines.js';

const FILES = UWS_OPEN_FILES_LEAST;
const AT_ONCE = 128;
const skip = uwsSkip();

function start(t: Test, files: number): Promise<Cluster> {
  const nodeArguments = () => ['--http-engine', 'uws'];
  return Cluster.start({
    test: t,
    nodes: 1,
    nodeArguments,
    nodePrefix: () => withOpenFiles(files),
  });
}

t.test('Node’s engine takes the port over before the files are used up', { skip }, async (t) => {
  const cluster = await start(t, FILES);
  t.match(cluster.output(1), /"engine":"uws"/);
  const address = splitAddress(new URL(cluster.httpUrl(1)).host);
  const sockets: net.Socket[] = [];
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
  });
  // The library does not close an open stream for being idle.
  const watch = (): Promise<unknown> => {
    const socket = net.connect(address).on('error', () => undefined);
    sockets.push(socket);
    socket.write('GET /v1/locks/a/watch HTTP/1.1\r\nHost: localhost\r\n\r\n');
    return Promise.race([once(socket, 'data'), once(socket, 'close')]).catch(() => undefined);
  };
  while (sockets.length < FILES + AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, watch));
  await waitFor('the warning', () => cluster.output(1).includes('serves the HTTP port until'));
  t.ok(readdirSync(`/proc/${cluster.pid(1)}/fd`).length < (3 * FILES) / 4);
  t.equal((await fetch(`${cluster.httpUrl(1)}/readyz`)).status, 200);
  t.equal(await cluster.terminate(1), 'status 0');
});

t.test('with few files, Node’s engine serves from the start', { skip }, async (t) => {
  t.match((await start(t, FILES - 1)).output(1), /"engine":"node"/);
});
