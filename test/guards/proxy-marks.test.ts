/** The write proxy does not go on with a file that lacks its marks. */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { WriteProxy } from '../../src/guards/proxy/write-proxy.js';
import { matchExactly } from '../repo/match-exactly.js';
import { writer } from './fences.js';
import { startProxied } from './proxied-service.js';
import { runGuard, runPatiently } from './run-guard.js';

/** No request is sent, so nothing dials it. */
const upstream = 'http://127.0.0.1:1';
const ADVICE = /guard migrate --sqlite/;

async function startAndClose(file: string): Promise<void> {
  const database = new DatabaseSync(file);
  try {
    await (await WriteProxy.start({ upstream, database }, '127.0.0.1', 0)).close();
  } finally {
    database.close();
  }
}

t.test('the command creates no file', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  const ran = await runGuard(['proxy', '--upstream', upstream, '--marks', file]);
  matchExactly(t, ran, { status: 69, err: ADVICE });
  t.notOk(existsSync(file));
});

t.test('a file without the table is refused until guard migrate has run', async (t) => {
  const directory = t.testdir();
  const [empty, other] = [path.join(directory, 'empty'), path.join(directory, 'other')];
  writeFileSync(empty, '');
  const database = new DatabaseSync(other);
  database.exec('CREATE TABLE other (n INTEGER)');
  database.close();
  const refusal = { code: 'BAD_REQUEST', message: ADVICE };
  await t.rejects(startAndClose(':memory:'), refusal);
  for (const file of [empty, other]) {
    await t.rejects(startAndClose(file), refusal);
    const shown = await runPatiently(['show', 'a', '--sqlite', file]);
    matchExactly(t, shown, { status: 0, out: /no token was seen/ });
    t.match((await runPatiently(['lift', '--status', '502', '--marks', file])).err, ADVICE);
    await t.rejects(startAndClose(file), refusal, 'none of these has created the table');
    await runPatiently(['migrate', '--sqlite', file]);
    await t.resolves(startAndClose(file));
  }
});

t.test('guard lift fails for a lock that the file does not know, also when repeated', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  await runPatiently(['migrate', '--sqlite', file]);
  for (const words of [['--barrier', '42'], ['--barrier', '42'], []]) {
    const ran = await runPatiently(['lift', 'typo', '--marks', file, ...words]);
    matchExactly(t, ran, { status: 69, err: /typo has no mark and no quarantine in table/ });
  }
});

t.test('a holder whose mark was lost gets 409, and a later lease passes', async (t) => {
  const database = new DatabaseSync(':memory:');
  const { proxy, send } = await startProxied(t, { database });
  await send('GET', writer(7));
  database.exec('DELETE FROM holdfast_shared_marks');
  for (const method of ['PUT', 'GET']) {
    t.match(await send(method, writer(7)), /^409 .*"CONFLICT".*has lost the mark.*"none"/);
  }
  t.strictSame(proxy.flights.list(), []);
  t.equal(await send('GET', writer(8)), '200 0');
  t.equal(await send('PUT', writer(8)), '200 1');
});
