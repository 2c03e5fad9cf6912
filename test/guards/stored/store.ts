/**
 * `node src/tools/exec.mjs test/guards/stored/store.ts` lets the guards of the newest release
 * write to real stores. It adds a file for each guard that stores something new.
 */
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { DatabaseSync } from '@photostructure/sqlite';
import pg from 'pg';
import type { Fence } from '../../../src/guards/fence.js';
import type { Guard } from '../../../src/guards/guard.js';
import { Teardown } from '../../clients/teardown.js';
import { RELEASES, type Release } from '../../cluster/stored/releases.js';
import { fileAt } from '../../model/older-build.js';
import { MemoryStore } from '../../unit/guards/memory-store.js';
import { LOCK, reader, staleBelow, writer } from '../fences.js';
import { runScript, SCRIPT } from '../mysql/database.js';
import { releasedGuards } from '../released-guards.js';
import { startMysql } from '../servers/mysql-server.js';
import { addressOf, PostgresServer, programOf } from '../servers/postgres-server.js';
import { connectRedis, RedisServer } from '../servers/redis-server.js';
import {
  BARRIER,
  fileOf,
  type GuardName,
  READER_TOKEN,
  recordingsOf,
  WRITER_TOKEN,
} from './recordings.js';

type Recorder = (release: Release, teardown: Teardown) => Promise<string | Buffer>;

/** `check` presents a fence to the guard. */
async function leaveMarks(guard: Guard, check: (fence: Fence) => Promise<unknown>): Promise<void> {
  await check(writer(WRITER_TOKEN));
  await assert.rejects(check(writer(WRITER_TOKEN - 1)), staleBelow(WRITER_TOKEN));
  await check(reader(READER_TOKEN));
  await guard.raise(BARRIER.lock, BARRIER.token);
}

/** The role `app` has the guard's grants. The table `counter` is protected by `LOCK`. */
const postgres: Recorder = async (release, teardown) => {
  const server = await PostgresServer.start(teardown.directory());
  teardown.teardown(() => server.close());
  const pool = new pg.Pool(addressOf(server.port));
  teardown.teardown(() => pool.end());
  await pool.query(`CREATE ROLE app LOGIN;
    ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
    CREATE TABLE counter AS SELECT 1 AS n; CREATE TABLE accounts AS SELECT 7 AS id, 100 AS balance;
    GRANT ALL ON counter, accounts TO app`);
  const guard = new (await releasedGuards(release.commit)).PostgresGuard(pool);
  await guard.migrate({ grantTo: ['app'] });
  await pool.query("SELECT holdfast.protect('counter', $1)", [LOCK]);
  await pool.query(`CREATE TRIGGER guarded AFTER INSERT OR UPDATE OR DELETE ON accounts
      FOR EACH ROW EXECUTE FUNCTION holdfast.require_row('accounts/', 'id')`);
  await leaveMarks(guard, (fence) => guard.transaction(fence, async () => undefined));
  const flags = ['--inserts', '--host=127.0.0.1', `--port=${server.port}`, '--username=postgres'];
  const dump = execFileSync(programOf('pg_dump'), flags, { encoding: 'utf8' });
  // These lines are commands for psql, or name the version of the server.
  return dump.replace(/^(\\(un)?restrict|-- Dumped) .*\n/gm, '');
};

/** The release's script, and then the rows that its procedures have written. */
const mysql: Recorder = async (release, teardown) => {
  const server = await startMysql(teardown, 'MariaDB');
  const script = fileAt(release.commit, SCRIPT);
  const calls = [
    `guard('${LOCK}', ${WRITER_TOKEN})`,
    `guard_shared('${LOCK}', ${READER_TOKEN})`,
    `raise_mark('${BARRIER.lock}', ${BARRIER.token})`,
  ].map((call) => `BEGIN; CALL holdfast_${call}; COMMIT;`);
  runScript(server, `CREATE DATABASE app; USE app;\n${script}\n${calls.join('\n')}`);
  const select = `SELECT CONCAT('0x', HEX(lock_name)), slot, token, writes, writer_connection,
    writer_token FROM app.holdfast_marks`;
  const rows = runScript(server, select).replaceAll('\t', ', ').split('\n');
  return script + rows.map((row) => `INSERT INTO holdfast_marks VALUES (${row});\n`).join('');
};

/** The commands that create every key again. */
const redis: Recorder = async (release, teardown) => {
  const server = await RedisServer.start(teardown.directory());
  teardown.teardown(() => server.close());
  const client = await connectRedis(server.port);
  teardown.teardown(() => client.destroy());
  const { RedisGuard } = await releasedGuards(release.commit);
  const guard = new RedisGuard((args) => client.sendCommand(args));
  await leaveMarks(guard, (fence) => guard.write(fence, { keys: ['k'], commands: [['GET', 'k']] }));
  const commands = [];
  for (const key of (await client.keys('*')).sort()) {
    assert.strictEqual(await client.pTTL(key), -1);
    if ((await client.type(key)) === 'string') commands.push(['SET', key, await client.get(key)]);
    else commands.push(['HSET', key, ...Object.entries(await client.hGetAll(key)).flat()]);
  }
  return JSON.stringify(commands);
};

const sqlite: Recorder = async (release, teardown) => {
  const file = path.join(teardown.directory(), 'marks.sqlite');
  const database = new DatabaseSync(file);
  const guard = new (await releasedGuards(release.commit)).SqliteGuard(database);
  await leaveMarks(guard, async (fence) => guard.transaction(fence, () => undefined));
  database.close();
  return fs.readFileSync(file);
};

/** The lock `stuck` is quarantined, and a write under `in flight` has not been answered. */
const proxy: Recorder = async (release, teardown) => {
  const file = path.join(teardown.directory(), 'marks.sqlite');
  const database = new DatabaseSync(file);
  const { SqliteGuard, WriteProxy } = await releasedGuards(release.commit);
  new SqliteGuard(database);
  // No request is sent, so nothing dials the upstream.
  const started = await WriteProxy.start(
    { upstream: 'http://127.0.0.1', database },
    '127.0.0.1',
    0,
  );
  const { flights } = started;
  await leaveMarks(flights.guard, async (fence) => {
    if (fence.kind === 'shared') return flights.admitRead(fence);
    flights.start(fence, 'PUT /');
    return flights.end(fence.lock);
  });
  flights.quarantine(writer(3, 'stuck'), 'PUT /stuck', 'timeout');
  flights.start(writer(6, 'in flight'), 'PUT /slow');
  await started.close();
  database.close();
  return fs.readFileSync(file);
};

/** The text of each object by its key. `report` has data under `LOCK`; `raised` has none. */
const objects: Recorder = async (release) => {
  const store = new MemoryStore();
  const { ObjectGuard } = await releasedGuards(release.commit);
  const guard = new ObjectGuard(store, 'report');
  await guard.write(writer(WRITER_TOKEN), Buffer.from('a,b'), 'text/csv');
  await guard.claim(reader(READER_TOKEN));
  await new ObjectGuard(store, 'raised').raise(BARRIER.lock, BARRIER.token);
  return JSON.stringify([...store.objects].map(([key, body]) => [key, `${Buffer.from(body)}`]));
};

/** Leaves out what differs between two runs: times, random ids and ids of connections. */
function comparable(bytes: Buffer): string {
  return bytes
    .toString('latin1')
    .replace(/'\d{4}-\d\d-\d\d [\d:.+-]+'/g, 'TIME')
    .replace(/\b[0-9a-f-]{16,}\b/g, (text) => (/[a-f]/.test(text) ? 'ID' : text))
    .replace(/^(INSERT INTO holdfast_marks VALUES \((?:\w+, ){4})\d+/gm, '$1ID');
}

const RECORDERS: Record<GuardName, Recorder> = { postgres, mysql, redis, sqlite, proxy, objects };

const newest = RELEASES.at(-1)!;
for (const guard of Object.keys(RECORDERS) as GuardName[]) {
  await using teardown = new Teardown();
  const bytes = Buffer.from(await RECORDERS[guard](newest, teardown));
  const file = fileOf(guard, newest);
  const isSame = comparable(bytes) === comparable(recordingsOf(guard).at(-1)!.bytes);
  if (!isSame) fs.writeFileSync(file, gzipSync(bytes, { level: 9 }), { flag: 'wx' });
  console.log(isSame ? `${guard} stores the same as before.` : file);
}
