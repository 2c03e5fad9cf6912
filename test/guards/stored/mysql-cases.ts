/** The marks that each release has stored in MySQL or MariaDB hold under today's procedures. */
import type { Test } from 'tap';
import { LOCK } from '../fences.js';
import { Connection, install, runScript } from '../mysql/database.js';
import type { MysqlServer } from '../servers/mysql-server.js';
import { BARRIER, READER_TOKEN, recordingsOf, WRITER_TOKEN } from './recordings.js';

export async function storedMysqlCases(t: Test, server: MysqlServer): Promise<void> {
  for (const [at, { release, bytes }] of recordingsOf('mysql').entries()) {
    await t.test(release.name, async (t) => {
      const database = `stored_${at}`;
      runScript(server, `CREATE DATABASE ${database}; USE ${database};\n${bytes}`);
      install(server, database);
      const root = new Connection(server, 'root');
      t.teardown(() => root.close());
      t.equal(await root.run(`USE ${database}`), '');
      const call = (procedure: string, lock: string, token: number) =>
        root.run('BEGIN', `CALL holdfast_${procedure}('${lock}', ${token})`, 'COMMIT');
      t.equal(await call('guard_shared', LOCK, WRITER_TOKEN - 1), 'HF001');
      t.equal(await call('guard_shared', LOCK, WRITER_TOKEN), '');
      t.equal(await call('guard', LOCK, READER_TOKEN - 1), 'HF001');
      t.equal(await call('guard', LOCK, READER_TOKEN + 1), '');
      t.equal(await call('guard', BARRIER.lock, BARRIER.token - 1), 'HF001');
      t.equal(await call('guard', BARRIER.lock, BARRIER.token), '');
    });
  }
}
