/** A write proxy in this process, in front of a real HTTP service. */
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { DatabaseSync } from '@photostructure/sqlite';
import type { Test } from 'tap';
import type { Fence } from '../../src/guards/fence.js';
import { WriteProxy, type WriteProxyOptions } from '../../src/guards/proxy/write-proxy.js';
import { SqliteGuard } from '../../src/guards/sqlite/sqlite-guard.js';

/**
 * The service keeps requests for /held unanswered, answers /status/N with that status, and answers
 * others with its count of PUTs. `send` resolves with the status and the body.
 */
export async function startProxied(
  t: Test,
  options: Partial<WriteProxyOptions> = {},
  Version = WriteProxy,
) {
  const held: ServerResponse[] = [];
  let puts = 0;
  const service = createServer(({ method, url = '' }, response) => {
    if (url === '/held') return void held.push(response);
    if (url.startsWith('/status/')) return void response.writeHead(Number(url.slice(8))).end();
    if (method === 'PUT') puts += 1;
    response.end(String(puts));
  });
  await new Promise<void>((resolve) => service.listen(0, '127.0.0.1', resolve));
  t.teardown(() => service.close().closeAllConnections());
  const upstream = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const { database = new DatabaseSync(':memory:') } = options;
  new SqliteGuard(database); // creates the table of marks
  const all = { upstream, database, upstreamMsMax: 600_000 };
  const proxy = await Version.start({ ...all, ...options }, '127.0.0.1', 0);
  t.teardown(() => proxy.close());
  const send = (method: string, fence: Fence, target = '/'): Promise<string> =>
    sendTo(proxy, method, fence, target);
  const finishPut = (): void => {
    puts += 1;
    held[0]?.end();
  };
  return { proxy, held, send, finishPut };
}

/** Resolves with the status and the body. A fence without a kind sends no such header. */
export async function sendTo(
  { port }: WriteProxy,
  method: string,
  { lock, token, kind }: Fence,
  target: string,
): Promise<string> {
  const headers: Record<string, string> = { 'holdfast-lock': lock, 'holdfast-token': `${token}` };
  if (kind !== undefined) headers['holdfast-kind'] = kind;
  const response = await fetch(`http://127.0.0.1:${port}${target}`, { method, headers });
  return `${response.status} ${await response.text()}`;
}
