/** Readers at the write proxy, in front of a real HTTP service. */
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import type { Fence } from '../../src/guards/fence.js';
import { WriteProxy, type WriteProxyOptions } from '../../src/guards/proxy/write-proxy.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { matchExactly } from '../repo/match-exactly.js';
import { LOCK, reader, writer } from './fences.js';
import { releasedGuards } from './released-guards.js';

/** The service keeps requests for /held unanswered, and answers others with its count of PUTs. */
async function start(t: Test, options: Partial<WriteProxyOptions> = {}, Version = WriteProxy) {
  const held: ServerResponse[] = [];
  let puts = 0;
  const service = createServer((request, response) => {
    if (request.url === '/held') return void held.push(response);
    if (request.method === 'PUT') puts += 1;
    response.end(String(puts));
  });
  await new Promise<void>((resolve) => service.listen(0, '127.0.0.1', resolve));
  const upstream = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const all = { upstream, database: new DatabaseSync(':memory:'), upstreamMsMax: 600_000 };
  const proxy = await Version.start({ ...all, ...options }, '127.0.0.1', 0);
  t.teardown(async () => {
    await proxy.close();
    service.close().closeAllConnections();
  });
  const send = async (method: string, { lock, token, kind }: Fence, target = '/') => {
    const headers: Record<string, string> = { 'holdfast-lock': lock, 'holdfast-token': `${token}` };
    if (kind !== undefined) headers['holdfast-kind'] = kind;
    const response = await fetch(`http://127.0.0.1:${proxy.port}${target}`, { method, headers });
    return `${response.status} ${await response.text()}`;
  };
  const finishPut = (): void => {
    puts += 1;
    held[0]?.end();
  };
  return { proxy, held, send, finishPut };
}

t.test('a GET with a shared fence is checked and shuts out older writers', async (t) => {
  const { send } = await start(t);
  t.equal(await send('PUT', writer(5)), '200 1');
  t.equal(await send('GET', reader(8)), '200 1');
  t.match(await send('PUT', writer(5)), /^410 .*"seen":8/);
  t.equal(await send('GET', reader(7)), '200 1');
  t.match(await send('GET', reader(4)), /^410 .*"seen":5/);
  t.equal(await send('GET', writer(4)), '200 1', 'an exclusive GET is not checked');
  t.match(await send('GET', { ...reader(8), kind: 'Shared' as 'shared' }), /^400 /);
  t.equal(await send('PUT', writer(9)), '200 2');
});

t.test('a reader waits for the write in flight', async (t) => {
  const { held, send, finishPut } = await start(t);
  const writing = send('PUT', writer(5), '/held');
  await waitFor('the write to reach the service', () => held.length === 1);
  const reading = send('GET', reader(8));
  t.equal(await send('GET', reader(8, 'another lock')), '200 0');
  finishPut();
  await writing;
  t.equal(await reading, '200 1');
});

t.test('readers do not wait for each other, and a broken read quarantines nothing', async (t) => {
  const { held, send } = await start(t);
  const slow = send('GET', reader(8), '/held');
  await waitFor('the read to reach the service', () => held.length === 1);
  t.equal(await send('GET', reader(9)), '200 0');
  held[0]?.destroy();
  t.match(await slow, /^502 /);
  t.equal(await send('PUT', writer(10)), '200 1');
});

t.test('a reader is refused while an unanswered write may still land', async (t) => {
  const { proxy, send } = await start(t);
  proxy.flights.quarantine(writer(5), 'PUT /', 'timeout');
  t.match(await send('GET', reader(8)), /^503 .*QUARANTINED/);
});

t.test('a write with a shared fence passes unless refuseSharedWrites is set', async (t) => {
  t.equal(await (await start(t)).send('PUT', reader(8)), '200 1');
  const { send } = await start(t, { refuseSharedWrites: true });
  t.match(await send('PUT', reader(8)), /^400 .*needs an exclusive fence/);
  t.equal(await send('GET', reader(8)), '200 0');
  t.equal(await send('PUT', writer(9)), '200 1');
});

t.test('the marks and quarantines of the released proxy open, and the reverse', async (t) => {
  const database = new DatabaseSync(':memory:');
  const old = await start(t, { database }, (await releasedGuards()).WriteProxy);
  await old.send('PUT', writer(5));
  old.proxy.flights.quarantine(writer(3, 'stuck'), 'PUT /', 'timeout');
  const now = await start(t, { database });
  t.match(await now.send('PUT', writer(4)), /^410 /);
  t.match(await now.send('PUT', writer(4, 'stuck')), /^503 /);
  await now.send('GET', reader(8));
  t.match(await old.send('PUT', writer(6)), /^410 .*"seen":8/);
  matchExactly(t, await old.proxy.flights.mark(LOCK), { token: 5, sharedToken: 8 });
});
