/** Readers at the write proxy, in front of a real HTTP service. */
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { waitFor } from '../cluster/harness/wait-for.js';
import { matchExactly } from '../repo/match-exactly.js';
import { LOCK, reader, writer } from './fences.js';
import { startProxied as start } from './proxied-service.js';
import { releasedGuards } from './released-guards.js';

t.test('a GET with a shared fence is checked and shuts out older writers', async (t) => {
  const { send } = await start(t);
  t.equal(await send('PUT', writer(5)), '200 1');
  t.equal(await send('GET', reader(8)), '200 1');
  t.match(await send('PUT', writer(5)), /^410 .*"seen":8/);
  t.equal(await send('GET', reader(7)), '200 1');
  t.match(await send('GET', reader(4)), /^410 .*"seen":5/);
  t.match(await send('GET', { ...reader(8), kind: 'Shared' as 'shared' }), /^400 /);
  t.equal(await send('PUT', writer(9)), '200 2');
});

t.test('a read without a kind is checked as shared, and its holder can write', async (t) => {
  const { send } = await start(t);
  await send('PUT', writer(5));
  for (const method of ['GET', 'HEAD', 'OPTIONS']) t.match(await send(method, writer(4)), /^410 /);
  t.equal(await send('GET', writer(8)), '200 1');
  t.match(await send('PUT', writer(5)), /^410 .*"seen":8/, 'the former holder');
  t.equal(await send('GET', writer(7)), '200 1', 'an older reader');
  t.equal(await send('PUT', writer(8)), '200 2');
  t.equal(await send('GET', writer(8)), '200 2');
});

t.test('a read that says it is exclusive must reach both marks', async (t) => {
  const { send } = await start(t);
  await send('GET', reader(8));
  t.match(await send('GET', { ...writer(7), kind: 'exclusive' }), /^410 .*"seen":8/);
  t.equal(await send('GET', { ...writer(9), kind: 'exclusive' }), '200 0');
  t.match(await send('GET', reader(8)), /^410 .*"seen":9/);
  t.equal(await send('PUT', writer(9)), '200 1');
});

t.test('a read with a part of a fence is refused, and one without any passes', async (t) => {
  const { proxy } = await start(t);
  proxy.flights.quarantine(writer(5), 'PUT /', 'timeout');
  const statusOf = async (headers: Record<string, string>): Promise<number> =>
    (await fetch(`http://127.0.0.1:${proxy.port}/`, { headers })).status;
  for (const headers of [
    { 'holdfast-lock': LOCK },
    { 'holdfast-token': '8' },
    { 'holdfast-kind': 'exclusive' },
    { 'holdfast-lock': '', 'holdfast-token': '' },
    { 'holdfast-lock': LOCK, 'holdfast-token': 'undefined' },
    { 'holdfast-lock': '%ff', 'holdfast-token': '8' },
    { 'holdfast-lock': Buffer.from('café').toString('latin1'), 'holdfast-token': '8' },
  ]) {
    t.equal(await statusOf(headers), 400, JSON.stringify(headers));
  }
  t.equal(await statusOf({}), 200);
});

t.test('a read that a newer write overlaps is refused, and does not delay it', async (t) => {
  const { proxy, held, send, finishPut } = await start(t);
  const overlapped = send('GET', reader(8), '/held');
  await waitFor('the read to reach the service', () => held.length === 1);
  t.equal(await send('PUT', writer(9)), '200 1');
  finishPut();
  t.match(await overlapped, /^410 .*"seen":9/);
  const beside = send('GET', reader(10), '/held');
  await waitFor('the next read to reach the service', () => held.length === 2);
  await send('GET', reader(11));
  held[1]?.end('read');
  t.equal(await beside, '200 read', 'a newer reader changes nothing');
  matchExactly(t, proxy.tally, { accepted: 3, refused: 1 });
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

t.test('a write with a shared fence is refused unless refuseSharedWrites is false', async (t) => {
  t.equal(await (await start(t, { refuseSharedWrites: false })).send('PUT', reader(8)), '200 1');
  const { send } = await start(t);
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
  await now.send('PUT', writer(1, 'queued'), '/status/202');
  t.match(await old.send('PUT', writer(2, 'queued')), /^503 .*status 202/);
  old.proxy.flights.recover();
  t.strictSame(now.proxy.flights.liftStatus(202), ['queued']);
  await now.send('GET', reader(8));
  t.match(await old.send('PUT', writer(6)), /^410 .*"seen":8/);
  matchExactly(t, await old.proxy.flights.mark(LOCK), { token: 5, sharedToken: 8 });
});
