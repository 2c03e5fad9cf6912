/** The reference's table of behaviour. MySQL's column is checked in mysql/cases.ts. */
import path from 'node:path';
import { DatabaseSync } from '@photostructure/sqlite';
import pg from 'pg';
import t, { type Test } from 'tap';
import { type Fence, SqliteGuard } from '../../src/guards/index.js';
import { Teardown } from '../clients/teardown.js';
import { MockS3 } from '../unit/guards/mock-s3.js';
import { type Access, checkBehaviour } from './behaviour.js';
import { writer } from './fences.js';
import type { Kind, Place } from './resource.js';
import { openAccess, startResource } from './resources/open.js';
import { STALL_MS } from './resources/postgres-resource.js';
import { marksFileOf } from './resources/proxy-resource.js';
import { addressOf } from './servers/postgres-server.js';
import { connectRedis } from './servers/redis-server.js';

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());

function reach(place: Place) {
  const open = (name: string, port: number) => openAccess({ ...place, port }, name);
  return { place, port: place.port, open };
}

async function start(kind: Kind) {
  const resource = await startResource(kind, teardown.directory());
  teardown.teardown(() => resource.close());
  return reach(resource.place);
}

/** Plain SQL, as the reference gives it. The helpers of all languages send the same. */
function inOwnTransactions(name: string, port: number): Access {
  const pool = new pg.Pool(addressOf(port)).on('error', () => undefined);
  const run = async (fence: Fence, text: string, values: string[]) => {
    const client = (await pool.connect()).on('error', () => undefined);
    try {
      await client.query(`BEGIN; SET LOCAL idle_in_transaction_session_timeout = ${STALL_MS}`);
      const { lock, token, kind = 'exclusive' } = fence;
      await client.query('SELECT holdfast.guard($1, $2, $3)', [lock, token, kind]);
      const { rows } = await client.query(text, values);
      await client.query('COMMIT');
      return rows[0]?.value ?? '';
    } finally {
      client.release(true);
    }
  };
  const read = 'SELECT value FROM cells WHERE name = $1';
  const write = 'INSERT INTO cells VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = $2';
  return {
    write: (fence, value) => run(fence, write, [name, value]),
    claim: (fence) => run(fence, read, [name]),
    read: async () => (await pool.query(read, [name])).rows[0]?.value ?? '',
    close: () => pool.end(),
  };
}

async function postgres(t: Test) {
  const store = await start('postgres');
  const admin = new pg.Pool(addressOf(store.port));
  t.teardown(() => admin.end());
  const loseMark = (name: string) =>
    admin.query('DELETE FROM holdfast.marks WHERE lock_name = $1', [name]);
  return { admin, subject: { ...store, lastBytes: 'COMMIT', loseMark } };
}

function sqliteAt(t: Test, file: string) {
  const database = new DatabaseSync(file);
  t.teardown(() => database.close());
  const loseMark = async (name: string) =>
    database.prepare('DELETE FROM holdfast_marks WHERE lock_name = ?').run(name);
  return { database, loseMark };
}

t.test('PostgresGuard', async (t) => {
  await checkBehaviour(t, { ...(await postgres(t)).subject, column: '`PostgresGuard`' });
});

t.test('PostgreSQL in a transaction of your own, with the trigger for rows', async (t) => {
  const { admin, subject } = await postgres(t);
  await admin.query(`CREATE TRIGGER guarded AFTER INSERT OR UPDATE OR DELETE ON cells
    FOR EACH ROW EXECUTE FUNCTION holdfast.require_row('', 'name')`);
  const open = async (name: string, port: number) => inOwnTransactions(name, port);
  await checkBehaviour(t, { ...subject, open, column: 'PostgreSQL, your own transaction' });
});

t.test('Redis', async (t) => {
  const store = await start('redis');
  const redis = await connectRedis(store.port);
  t.teardown(() => redis.destroy());
  const loseMark = (name: string) => redis.del(`holdfast:mark:${name}`);
  await checkBehaviour(t, { ...store, column: 'Redis', lastBytes: 'EVALSHA', loseMark });
});

t.test('S3', async (t) => {
  const mock = await MockS3.start(t);
  mock.comparesBareTags = true;
  const store = reach({ kind: 's3', port: Number(new URL(mock.endpoint).port), directory: '' });
  const loseMark = async (name: string) => mock.objects.delete(`/guarded/cells/${name}`);
  await checkBehaviour(t, { ...store, column: 'S3', lastBytes: 'if-match', loseMark });
});

t.test('SQLite', async (t) => {
  const store = await start('sqlite');
  const file = path.join(store.place.directory, 'guarded.sqlite');
  const { database, loseMark } = sqliteAt(t, file);
  const next = new SqliteGuard(sqliteAt(t, file).database, { busyMsMax: 0 });
  const overtake = async (name: string) =>
    new SqliteGuard(database).transaction(writer(5, name), () =>
      next.transaction(writer(6, name), () => undefined),
    );
  await checkBehaviour(t, { ...store, column: 'SQLite', lastBytes: '', loseMark, overtake });
});

t.test('the write proxy', async (t) => {
  const store = await start('proxy');
  const { loseMark } = sqliteAt(t, marksFileOf(store.place.directory));
  await checkBehaviour(t, { ...store, column: 'write proxy', lastBytes: 'PUT ', loseMark });
});
