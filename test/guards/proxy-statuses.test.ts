/** Which statuses end a write at the proxy, and how the quarantines of the others are lifted. */
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { matchExactly } from '../repo/match-exactly.js';
import { writer } from './fences.js';
import { startProxied } from './proxied-service.js';
import { runGuard, runPatiently } from './run-guard.js';

function errorOf(answer: string): object {
  return JSON.parse(answer.slice(4)).error;
}

t.test('a status that leaves the outcome open keeps the next holder out', async (t) => {
  const { send } = await startProxied(t);
  for (const status of [202, 408, 460, 499, 502, 503, 504, 507, 520, 524, 598]) {
    const lock = `after ${status}`;
    const message = new RegExp(`guard lift .*--status ${status} .*--final-statuses ${status}`);
    const both = { message, upstream_status: status, retryable: false };
    t.equal(await send('GET', writer(1, lock), `/status/${status}`), `${status} `, 'a read');
    const first = await send('PUT', writer(1, lock), `/status/${status}`);
    t.match(first, /^504 /);
    matchExactly(t, errorOf(first), { ...both, code: 'UNKNOWN_OUTCOME', outcome: 'unknown' });
    const next = await send('PUT', writer(2, lock));
    matchExactly(t, errorOf(next), { ...both, code: 'QUARANTINED', outcome: 'none' });
  }
});

t.test('the usual answers of a service are final', async (t) => {
  const { proxy, send } = await startProxied(t);
  for (const status of [200, 201, 204, 303, 400, 404, 409, 412, 422, 429, 500, 501]) {
    t.equal(await send('PUT', writer(1), `/status/${status}`), `${status} `);
  }
  t.strictSame(proxy.flights.list(), []);
});

t.test('finalStatuses adds to them', async (t) => {
  const { send } = await startProxied(t, { finalStatuses: [202, 503] });
  for (const status of [202, 503, 200]) {
    t.equal(await send('PUT', writer(1), `/status/${status}`), `${status} `);
  }
  t.match(await send('PUT', writer(1), '/status/502'), /^504 /);
  for (const wrong of [502, '502', ['502'], [100], [502.5], null]) {
    const starting = startProxied(t, { finalStatuses: wrong as number[] });
    await t.rejects(starting, { code: 'BAD_REQUEST', message: /finalStatuses/ });
  }
});

t.test('guard lift --status ends the quarantines of that status, and no others', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  const database = new DatabaseSync(file);
  t.teardown(() => database.close());
  const { proxy, send } = await startProxied(t, { database });
  await send('PUT', writer(1, 'a'), '/status/502');
  await send('PUT', writer(1, 'b"'), '/status/502');
  await send('PUT', writer(1, 'c'), '/status/202');
  proxy.flights.quarantine(writer(1, 'd'), 'PUT /', 'timeout');
  proxy.flights.start(writer(1, 'e'), 'PUT /');
  const lift = ['lift', '--status', '502', '--marks', file];
  const { out } = await runPatiently([...lift, '--json']);
  matchExactly(t, JSON.parse(out), { status: 502, locks: ['a', 'b"'] });
  matchExactly(t, proxy.flights.list(), [{ lock: 'c', status: 202 }, { lock: 'd' }, { lock: 'e' }]);
  t.equal(await send('PUT', writer(2, 'a')), '200 1');
  matchExactly(t, await runPatiently(lift), { status: 0, out: /no lock is in quarantine/ });
});

t.test('a command line that is wrong or contradicts itself is refused', async (t) => {
  const proxy = 'proxy --upstream http://127.0.0.1:1';
  for (const [words, err] of [
    ['lift', /either the name of a lock or --status/],
    ['lift a --status 502', /either the name of a lock or --status/],
    ['lift --status 502 --barrier 7', /--barrier: give it with NAME/],
    ['lift --status 5xx', /--status: .*200 to 999/],
    [`${proxy} --final-statuses 502,`, /--final-statuses: .*200 to 999/],
    [`${proxy} --refuse-shared-writes --no-refuse-shared-writes`, /not both/],
  ] as const) {
    const ran = await runGuard([...words.split(' '), '--marks', 'unused.sqlite']);
    matchExactly(t, ran, { status: 64, err }, words);
  }
});
