/** The proxy's requests share commits, and each still has the result that it would have alone. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import { FlightLog } from '../../../src/guards/proxy/flight-log.js';
import { GroupCommit } from '../../../src/guards/proxy/group-commit.js';
import { WriteProxy } from '../../../src/guards/proxy/write-proxy.js';
import { scratchDirectory } from '../../integration/package/project.js';

/** `stored` has a connection of its own, so it sees only what is committed. */
function open(t: Test) {
  const file = path.join(scratchDirectory(t), 'marks');
  const [real, other] = [new DatabaseSync(file), new DatabaseSync(file)];
  const disk = { commits: 0, failuresLeft: 0 };
  const database = {
    prepare: (text: string) => real.prepare(text),
    exec(text: string) {
      if (text === 'COMMIT' && disk.failuresLeft-- > 0) throw new Error('the disk is full');
      if (text === 'COMMIT') disk.commits += 1;
      real.exec(text);
    },
  };
  const [flights, commits] = [new FlightLog(database), new GroupCommit(database)];
  const start = (lock: string, token: number) =>
    commits.run(() => flights.start({ lock, token }, 'PUT /'));
  const stored = new FlightLog(other);
  const locks = () => stored.list().map(({ lock }) => lock);
  return { real, database, disk, flights, commits, start, stored, locks };
}

async function outcomes(calls: Promise<unknown>[]): Promise<unknown[]> {
  const settled = await Promise.allSettled(calls);
  return settled.map((each) =>
    each.status === 'fulfilled' ? 'ok' : (each.reason.code ?? each.reason.message),
  );
}

t.test('writes, a read, an end and a refusal of one turn share a commit', async (t) => {
  const { disk, flights, commits, start, stored, locks } = open(t);
  await Promise.all([start('ends', 1), flights.guard.raise('stale', 9)]);
  disk.commits = 0;
  const calls = [
    start('a', 5),
    start('stale', 8),
    commits.run(() => flights.admitRead({ lock: 'read', token: 6, kind: 'shared' })),
    commits.run(() => flights.end('ends')),
    start('b', 7),
  ];
  t.strictSame(await outcomes(calls), ['ok', 'STALE_TOKEN', 'ok', 'ok', 'ok']);
  t.strictSame([disk.commits, locks()], [1, ['a', 'b']]);
  t.equal((await stored.mark('read')).sharedToken, 6);
  t.equal((await stored.mark('stale')).refused, 1);
});

t.test('while commits fail, no token counts as stored', async (t) => {
  const { disk, flights, start, locks } = open(t);
  disk.failuresLeft = Infinity;
  const full = ['the disk is full', 'the disk is full'];
  t.strictSame(await outcomes([start('a', 5), start('b', 6)]), full);
  t.strictSame([locks(), flights.guard.tally.accepted], [[], 0]);
  disk.failuresLeft = 0;
  t.strictSame(await outcomes([start('a', 5), start('b', 6)]), ['ok', 'ok']);
});

t.test('a write that has ended is not quarantined because its group has failed', async (t) => {
  const { disk, flights, commits, start, locks } = open(t);
  await start('ends', 1);
  disk.failuresLeft = 2;
  const calls = [start('a', 5), commits.run(() => flights.end('ends'))];
  t.strictSame([await outcomes(calls), locks()], [['the disk is full', 'ok'], []]);
});

for (const undoes of ['ABORT', 'ROLLBACK']) {
  t.test(`a statement that ends with ${undoes} fails only its own request`, async (t) => {
    const { real, flights, start, stored, locks } = open(t);
    await flights.guard.raise('stale', 9);
    real.exec(`CREATE TRIGGER fault BEFORE INSERT ON holdfast_flights
      WHEN NEW.lock_name = 'bad' BEGIN SELECT RAISE(${undoes}, 'a fault'); END`);
    const calls = [start('a', 5), start('stale', 1), start('bad', 6), start('b', 7)];
    t.strictSame(await outcomes(calls), ['ok', 'STALE_TOKEN', 'ERR_SQLITE_ERROR', 'ok']);
    t.strictSame([locks(), (await stored.mark('bad')).token], [['a', 'b'], 0]);
    t.strictSame([(await stored.mark('stale')).refused, flights.guard.tally.accepted], [1, 2]);
  });
}

t.test('a lost mark is noticed after a group has stored it', async (t) => {
  const { real, start } = open(t);
  await Promise.all([start('a', 5), start('b', 6)]);
  real.exec('DELETE FROM holdfast_flights; DELETE FROM holdfast_marks');
  t.strictSame(await outcomes([start('c', 7), start('a', 5)]), ['ok', 'CONFLICT']);
});

t.test('a write is stored before it is forwarded, and ended before it is answered', async (t) => {
  const { database, stored } = open(t);
  const service = createServer(({ headers }, response) => {
    response.end(String(stored.find(String(headers['holdfast-lock']))?.token));
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const upstream = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const proxy = await WriteProxy.start({ upstream, database }, '127.0.0.1', 0);
  t.teardown(() => proxy.close().then(() => service.close()));
  const tokens = Array.from({ length: 40 }, (_, at) => String(at + 1));
  const write = async (token: string) => {
    const headers = { 'holdfast-lock': `lock-${token}`, 'holdfast-token': token };
    const response = await fetch(`http://127.0.0.1:${proxy.port}/`, { method: 'PUT', headers });
    return [await response.text(), stored.find(`lock-${token}`)];
  };
  t.strictSame(
    await Promise.all(tokens.map(write)),
    tokens.map((token) => [token, null]),
  );
});
