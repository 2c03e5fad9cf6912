/** The SQLite guard where its work fails in ways that a single guard does not show. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { SqliteGuard } from '../../../src/guards/sqlite/sqlite-guard.js';
import { matchExactly } from '../../gate/match-exactly.js';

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
  t.match(outer.prepare('SELECT count(*) AS n FROM numbers').get(), { n: 0 });
  t.match(await guard.mark('l'), { token: 0, refused: 0 }, 'this one has refused nothing');
  guard.transaction(fence, () => undefined);
  matchExactly(t, [guard.tally, other.tally], [{ accepted: 1, refused: 0 }, { refused: 1 }]);
});

t.test('asynchronous work writes nothing behind its refusal, and ends no program', async (t) => {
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
  t.match(database.prepare('SELECT count(*) AS n FROM numbers').get(), { n: 0 });
});
