/** The write proxy in front of a real nginx, while the service behind that restarts. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import { WriteProxy } from '../../src/guards/proxy/write-proxy.js';
import { reservePorts } from '../cluster/harness/ports.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { findProgram } from '../integration/cluster/programs.js';
import { startProxy as startGateway } from '../integration/http/proxy.js';
import { matchExactly } from '../repo/match-exactly.js';
import { writer } from './fences.js';
import { sendTo } from './proxied-service.js';
import { runPatiently } from './run-guard.js';

/** Resolves with nginx's URL. Its proxy settings are the defaults. */
function startNginx(t: Test, port: number, servicePort: number): Promise<string> {
  const flagsFor = (directory: string): string[] => {
    const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
    const file = path.join(directory, 'nginx.conf');
    writeFileSync(
      file,
      `daemon off; master_process off; pid ${directory}/pid; events {}
      http {
        access_log off;
        ${kinds.map((kind) => `${kind}_temp_path ${directory}/${kind};`).join('\n')}
        server {
          listen 127.0.0.1:${port};
          location / { proxy_pass http://127.0.0.1:${servicePort}; }
        }
      }`,
    );
    return ['-p', directory, '-e', 'stderr', '-c', file];
  };
  return startGateway(t, findProgram('nginx', 'nginx-light'), flagsFor, port);
}

t.test('a restart quarantines the locks that wrote, and one command lifts them', async (t) => {
  const [nginxPort = 0, servicePort = 0] = await reservePorts(2);
  const applied: string[] = [];
  let finishSlow: (() => void) | undefined;
  const startService = async (): Promise<Server> => {
    const server = createServer(({ url = '' }, response) => {
      const apply = (): void => void response.end(String(applied.push(url)));
      if (url === '/slow') finishSlow = apply;
      else apply();
    });
    t.teardown(() => server.close().closeAllConnections());
    await once(server.listen(servicePort, '127.0.0.1'), 'listening');
    return server;
  };
  const first = await startService();
  const upstream = await startNginx(t, nginxPort, servicePort);
  const file = path.join(t.testdir(), 'marks.sqlite');
  await runPatiently(['migrate', '--sqlite', file]);
  const database = new DatabaseSync(file);
  t.teardown(() => database.close());
  const proxy = await WriteProxy.start(
    { upstream, database, upstreamMsMax: 600_000 },
    '127.0.0.1',
    0,
  );
  t.teardown(() => proxy.close());
  const put = (token: number, lock: string, target: string): Promise<string> =>
    sendTo(proxy, 'PUT', writer(token, lock), target);

  t.comment('the service drops its connections, and its handler goes on');
  const cut = put(1, 'cut', '/slow');
  await waitFor('the write to reach the service', () => finishSlow !== undefined);
  first.close().closeAllConnections();
  const unknown = /^504 .*UNKNOWN_OUTCOME.*"upstream_status":502/;
  t.match(await cut, unknown);
  t.match(await put(1, 'down', '/while-down'), unknown, 'nginx answers the same while it is down');

  await startService();
  t.match(await put(2, 'cut', '/early'), /^503 .*--status 502 .*--final-statuses 502/);
  t.equal(await put(1, 'idle', '/other'), '200 1');
  finishSlow?.();
  const lifted = await runPatiently(['lift', '--status', '502', '--marks', file]);
  matchExactly(t, lifted, { status: 0, out: 'cut is open again\ndown is open again\n' });
  t.equal(await put(2, 'cut', '/newer'), '200 3');
  t.equal(await put(2, 'down', '/again'), '200 4');
  t.strictSame(applied, ['/other', '/slow', '/newer', '/again']);
});
