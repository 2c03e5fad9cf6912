/** The SQLite guard on its own: work that fails in unusual ways, and the connection's settings. */
import path from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { FlightLog } from '../../../src/guards/proxy/flight-log.js';
import { SqliteGuard } from '../../../src/guards/sqlite/sqlite-guard.js';
import { matchExactly } from '../../repo/match-exactly.js';

t.test('a refusal by another guard within the work undoes the work', async (t) => {
  const [outer, inner] = [new DatabaseSync(':memory:'), new DatabaseSync(':memory:')];
  t.teardown(() => {
    outer.close();
    inner.close();
  });
  outer.exec('CREATE TABLE numbers (value INTEGER)');
  const [guard, other] = [new SqliteGuard(outer), new SqliteGuard(inner)];
  await other.raise('l', 42);
  const fence = { lock: 'l', token: 41 };
  const both = (): void =>
    guard.transaction(fence, (database) => {
      database.exec('INSERT INTO numbers VALUES (1)');
      other.transaction(fence, () => undefined);
    });
  t.throws(both, { code: 'STALE_TOKEN', seen: 42 });
  matchExactly(t, outer.prepare('SELECT count(*) AS n FROM numbers').get(), { n: 0 });
  matchExactly(t, await guard.mark('l'), { token: 0, refused: 0 }, 'this one has refused nothing');
  guard.transaction(fence, () => undefined);
  matchExactly(t, [guard.tally, other.tally], [{ accepted: 1, refused: 0 }, { refused: 1 }]);
});

t.test('asynchronous work is refused, writes nothing later and does not crash', async (t) => {
  const database = new DatabaseSync(':memory:');
  t.teardown(() => database.close());
  database.exec('CREATE TABLE numbers (value INTEGER)');
  const guard = new SqliteGuard(database);
  const insert = (): void => database.exec('INSERT INTO numbers VALUES (1)');
  const late = async (): Promise<void> => {
    await Promise.resolve();
    insert();
  };
  const rejecting = (): Promise<void> => {
    insert();
    return Promise.reject(new Error('nobody waits for this'));
  };
  for (const work of [late, late.bind(null), rejecting]) {
    // @ts-expect-error: the types refuse it too
    t.throws(() => guard.transaction({ lock: 'l', token: 1 }, work), { code: 'BAD_REQUEST' });
  }
  await nextTurn();
  matchExactly(t, database.prepare('SELECT count(*) AS n FROM numbers').get(), { n: 0 });
});

t.test('commits are durable with the default journal, and no setting is lowered', async (t) => {
  const database = new DatabaseSync(path.join(t.testdir(), 'marks.sqlite'));
  t.teardown(() => database.close());
  const pragma = (name: string) => Object.values(database.prepare(`PRAGMA ${name}`).get())[0];
  for (const level of ['OFF', 'FULL', 'EXTRA']) {
    database.exec(`PRAGMA synchronous = ${level}; PRAGMA busy_timeout = 77000`);
    new SqliteGuard(database);
    t.strictSame([pragma('synchronous'), pragma('busy_timeout')], [3, 77_000], level);
  }
  new SqliteGuard(database, { busyMsMax: 5 });
  t.equal(pragma('busy_timeout'), 5, 'unless the caller asks for it');
});

t.test('settings that could lose a mark are named', async (t) => {
  const database = new DatabaseSync(path.join(t.testdir(), 'marks.sqlite'));
  const memory = new DatabaseSync(':memory:');
  t.teardown(() => {
    database.close();
    memory.close();
  });
  const guard = new SqliteGuard(database);
  t.strictSame(await guard.weaknesses(), []);
  database.exec('PRAGMA synchronous = FULL');
  matchExactly(t, await guard.weaknesses(), [/synchronous is FULL, not EXTRA/]);
  database.exec('PRAGMA journal_mode = MEMORY');
  matchExactly(t, await guard.weaknesses(), [/journal_mode is memory/]);
  database.exec('PRAGMA journal_mode = WAL');
  t.strictSame(await guard.weaknesses(), []);
  matchExactly(t, await new SqliteGuard(memory).weaknesses(), [/in memory/]);
});

t.test(
  'work that ends its transaction is told that its writes may have taken effect',
  async (t) => {
    const database = new DatabaseSync(':memory:');
    t.teardown(() => database.close());
    database.exec('CREATE TABLE numbers (value INTEGER NOT NULL)');
    const guard = new SqliteGuard(database);
    const run = (text: string, failure?: Error) => () =>
      guard.transaction({ lock: 'l', token: 1 }, () => {
        database.exec(text);
        if (failure) throw failure;
      });
    const message = /may have taken effect/;
    const late = 'BEGIN; INSERT INTO numbers VALUES (1)';
    for (const text of ['COMMIT', 'ROLLBACK', `COMMIT; ${late}`, `ROLLBACK; ${late}`]) {
      t.throws(run(text), { code: 'UNKNOWN_OUTCOME', message }, text);
      t.throws(run(text, new RangeError('own')), { name: 'RangeError', message }, text);
    }
    matchExactly(t, database.prepare('SELECT count(*) AS n FROM numbers').get(), { n: 0 });
    const rollsBack = run('INSERT OR ROLLBACK INTO numbers VALUES (NULL)');
    t.throws(rollsBack, { code: /SQLITE/, message }, 'an error of SQLite keeps its code');
    t.doesNotThrow(run('SAVEPOINT s; ROLLBACK TO s'));
  },
);

t.test('a database that returns rows as arrays is guarded too', async (t) => {
  const database = new DatabaseSync(':memory:', { returnArrays: true });
  const flights = new FlightLog(database);
  const check = (token: number, kind: 'exclusive' | 'shared' = 'exclusive') =>
    flights.guard.transaction({ lock: 'a', token, kind }, () => undefined);
  check(9);
  t.throws(() => check(3), { code: 'STALE_TOKEN', seen: 9 });
  check(11, 'shared');
  t.throws(() => check(10), { code: 'STALE_TOKEN', seen: 11 });
  t.match(String(await flights.guard.weaknesses()), /in memory/);
  flights.quarantine({ lock: 'a', token: 12 }, 'PUT /', 'status 502');
  const quarantine = { lock: 'a', token: 12, what: 'PUT /', reason: 'status 502', status: 502 };
  t.strictSame([flights.list(), flights.liftStatus(502)], [[quarantine], ['a']]);
});
