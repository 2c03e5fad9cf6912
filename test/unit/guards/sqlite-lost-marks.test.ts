/** A SQLite file that has lost a mark, or whose file system could lose one. */
import fs from 'node:fs';
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import t from 'tap';
import { SqliteGuard } from '../../../src/guards/sqlite/sqlite-guard.js';
import { LOCK, reader, writer } from '../../guards/fences.js';
import { runPatiently } from '../../guards/run-guard.js';
import { matchExactly } from '../../repo/match-exactly.js';

const LOST = { code: 'CONFLICT', outcome: 'none', message: /has lost the mark/ };

function fail(): void {
  throw new Error('the work ran');
}

t.test('the lease that relies on a lost mark is refused, and a later one passes', async (t) => {
  const database = new DatabaseSync(':memory:');
  const guard = new SqliteGuard(database);
  guard.transaction(writer(7), () => undefined);
  database.exec('UPDATE holdfast_marks SET token = 5');
  t.throws(() => guard.transaction(writer(7), fail), LOST);
  t.equal((await guard.mark(LOCK)).token, 5);
  t.throws(() => guard.transaction(reader(8), fail), /the work ran/);
  database.exec('DELETE FROM holdfast_shared_marks');
  t.throws(() => guard.transaction(writer(9), fail), LOST, 'after an upgrade');
  t.doesNotThrow(() => guard.transaction(writer(10), () => undefined));
});

t.test('a mark that was rolled back with its work is not lost', async (t) => {
  const guard = new SqliteGuard(new DatabaseSync(':memory:'));
  t.throws(() => guard.transaction(writer(7), fail), /the work ran/);
  t.doesNotThrow(() => guard.transaction(writer(7), () => undefined));
});

t.test('a file on a network file system is reported', async (t) => {
  const file = path.join(t.testdir(), 'marks.sqlite');
  const database = new DatabaseSync(file);
  t.teardown(() => database.close());
  const guard = new SqliteGuard(database);
  let type = 0;
  t.capture(fs, 'statfsSync', () => ({ type }));
  for (type of [0x6969, 0x517b, 0xff53_4d42, 0xfe53_4d42]) {
    matchExactly(t, await guard.weaknesses(), [/is on (NFS|SMB)/]);
  }
  const migrated = await runPatiently(['migrate', '--sqlite', file]);
  matchExactly(t, migrated, { status: 0, err: /is on SMB/ });
});
