/** What the work of a SQLite guard leaves behind does not run outside a guarded transaction. */
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { SqliteGuard } from '../../../src/guards/sqlite/sqlite-guard.js';
import { NEEDS_EXCLUSIVE, reader, writer } from '../../guards/fences.js';

const LATE = { code: 'BAD_REQUEST', message: /after the guarded transaction had ended/ };
const SET = 'UPDATE counter SET n = ?';

function start() {
  const database = new DatabaseSync(':memory:');
  database.exec('CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)');
  const value = (): number => database.prepare('SELECT n FROM counter').get().n;
  return { database, guard: new SqliteGuard(database), value };
}

t.test('an async callback cannot overwrite the next holder', async (t) => {
  const { guard, value } = start();
  const late: Promise<void>[] = [];
  guard.transaction(writer(1), (db) => {
    const set = db.prepare(SET);
    for (const write of [
      () => set.run(1),
      () => db.prepare(SET).run(1),
      () => db.exec('DELETE FROM counter'),
    ]) {
      late.push(Promise.resolve().then(() => void write()));
    }
  });
  guard.transaction(writer(2), (db) => db.prepare(SET).run(2));
  await Promise.all(late.map((each) => t.rejects(each, LATE)));
  t.equal(value(), 2);
});

t.test('neither can work that has failed by returning a promise', async (t) => {
  const { guard, value } = start();
  let late: Promise<unknown> = Promise.resolve();
  const run = (): void =>
    // @ts-expect-error: the types refuse it too
    guard.transaction(writer(1), (db) => (late = late.then(() => db.prepare(SET).run(1))));
  t.throws(run, { code: 'BAD_REQUEST' });
  await t.rejects(late, LATE);
  t.equal(value(), 0);
});

t.test('an iterator runs its statement only inside the work', async (t) => {
  const { guard, value } = start();
  const sql = `${SET} RETURNING n`;
  const inside = guard.transaction(writer(1), (db) => [...db.prepare(sql).iterate(1)].length);
  const rows = guard.transaction(writer(1), (db) => db.prepare(sql).iterate(2));
  t.throws(() => [...rows], LATE);
  t.strictSame([inside, value()], [1, 1]);
});

t.test('a cached statement serves later work, under any guard of the connection', async (t) => {
  const { database, guard, value } = start();
  const set = guard.transaction(writer(1), (db) => db.prepare(SET));
  t.throws(() => set.run(1), LATE);
  guard.transaction(writer(2), () => set.run(2));
  new SqliteGuard(database).transaction(writer(3), () => set.run(value() + 1));
  t.throws(() => guard.transaction(reader(4), () => set.run(4)), NEEDS_EXCLUSIVE);
  t.equal(value(), 3);
});

t.test('the view stays the same object, and has the members of the database', async (t) => {
  const { database, guard } = start();
  const view = guard.transaction(writer(1), (db) => db);
  const facts = guard.transaction(writer(1), (db) => [db === view, db.isTransaction, 'exec' in db]);
  t.strictSame(facts, [true, true, true]);
  t.ok(view instanceof database.constructor);
  const frozen = Object.freeze({
    exec: (text: string) => database.exec(text),
    prepare: (text: string) => database.prepare(text),
  });
  t.doesNotThrow(() =>
    new SqliteGuard(frozen).transaction(writer(1), (db) => db.prepare(SET).run(1)),
  );
});

t.test('an iterator that was derived from a statement is stopped too', async (t) => {
  const { guard, value } = start();
  const rows = guard.transaction(writer(1), (db) => {
    const iterator = db.prepare(`${SET} RETURNING n`).iterate(1);
    // Node 20 has no helpers for iterators.
    return Reflect.get(iterator, 'map')
      ? Reflect.apply(Reflect.get(iterator, 'map'), iterator, [String])
      : iterator;
  });
  t.throws(() => [...(rows as Iterable<unknown>)], LATE);
  t.equal(value(), 0);
});

t.test('an iterator that the work has left open is closed before the commit', async (t) => {
  const { guard, value } = start();
  guard.transaction(writer(1), (db) => db.prepare(`${SET} RETURNING n`).iterate(7).next());
  t.equal(value(), 7);
});
