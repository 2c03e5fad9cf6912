/** Shared fences in the SQLite guard: what a reader leaves behind, and whether it may write. */
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t, { type Test } from 'tap';
import type { Fence } from '../../../src/guards/fence.js';
import { SqliteGuard, type SqliteGuardOptions } from '../../../src/guards/sqlite/sqlite-guard.js';
import { NEEDS_EXCLUSIVE } from '../../guards/fences.js';

const writer = (token: number): Fence => ({ lock: 'l', token });
const reader = (token: number): Fence => ({ lock: 'l', token, kind: 'shared' });

function start(t: Test, options: SqliteGuardOptions = {}, file = ':memory:') {
  const database = new DatabaseSync(file);
  t.teardown(() => database.close());
  database.exec('CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)');
  const guard = new SqliteGuard(database, options);
  const read = (fence: Fence): number =>
    guard.transaction(fence, () => Number(database.prepare('SELECT n FROM counter').get().n));
  const add = (fence: Fence): void =>
    guard.transaction(fence, () => database.exec('UPDATE counter SET n = n + 1'));
  return { database, guard, read, add };
}

t.test('an expired writer cannot change what a newer reader has read', async (t) => {
  const { guard, read, add } = start(t);
  t.equal(read(reader(8)), 0);
  t.throws(() => add(writer(5)), { code: 'STALE_TOKEN', seen: 8, offered: 5 });
  t.equal(read(reader(7)), 0, 'an older reader passes');
  t.strictSame(await guard.mark('l'), { lock: 'l', token: 0, refused: 1, sharedToken: 8 });
  add(writer(9));
  t.equal(read(writer(9)), 1);
});

t.test('a reader whose work fails is recorded all the same', async (t) => {
  const { guard, add } = start(t);
  const fail = (): void => {
    throw new Error('after the read');
  };
  t.throws(() => guard.transaction(reader(8), fail), /after the read/);
  t.throws(() => add(writer(5)), { code: 'STALE_TOKEN', seen: 8 });
});

t.test('a shared fence may not write unless refuseSharedWrites is false', async (t) => {
  t.doesNotThrow(() => start(t, { refuseSharedWrites: false }).add(reader(8)));
  const { guard, read, add } = start(t);
  t.throws(() => add(reader(8)), NEEDS_EXCLUSIVE);
  for (const text of [
    'DELETE FROM counter',
    'REPLACE INTO counter (rowid, n) VALUES (1, 5)',
    'DROP TABLE counter',
    'ALTER TABLE counter RENAME TO other',
  ]) {
    t.throws(() => guard.transaction(reader(8), (db) => db.exec(text)), NEEDS_EXCLUSIVE, text);
  }
  t.equal(read(reader(8)), 0);
  add(writer(9));
  t.equal(read(reader(9)), 1, 'the connection can write again');
});

t.test('a file without shared marks can be opened read-only', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  start(t, {}, file).add(writer(5));
  const database = new DatabaseSync(file, { readOnly: true });
  t.teardown(() => database.close());
  t.strictSame(await new SqliteGuard(database).mark('l'), { lock: 'l', token: 5, refused: 0 });
});
