/**
 * Increments guarded counters until it is killed, with two clients for each. It prints
 * `NAME VALUE TOKEN` for each update and `NAME failed CODE` for each failure.
 *
 * Arguments: the endpoints, the CA's file, and the name of each counter's lock.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { DatabaseSync } from '@photostructure/sqlite';
import { connect } from '../../../src/client/index.js';
import { fenceOf, SqliteGuard } from '../../../src/guards/index.js';

const TERMS = { ttlMs: 30_000, waitMs: 60_000, deadlineMs: 60_000 };
/** The time between the read and the write, in which a second holder would lose an update. */
const WORK_MS = 100;

const [endpoints = '', caFile = '', ...names] = process.argv.slice(2);
const tls = { ca: readFileSync(caFile, 'utf8') };
const database = new DatabaseSync(':memory:');
database.exec('CREATE TABLE counters (name TEXT PRIMARY KEY, value INTEGER)');
const guard = new SqliteGuard(database);
const read = database.prepare('SELECT value FROM counters WHERE name = ?');
const write = database.prepare('REPLACE INTO counters VALUES (?, ?)');

async function count(name: string): Promise<never> {
  const client = await connect({ endpoints, tls, deadlineMs: TERMS.deadlineMs });
  for (;;) {
    try {
      await client.withLock(name, TERMS, async (lease) => {
        const value = Number(read.get(name)?.['value'] ?? 0) + 1;
        await delay(WORK_MS);
        guard.transaction(fenceOf(lease), () => write.run(name, value));
        process.stdout.write(`${name} ${value} ${lease.token}\n`);
      });
    } catch (error) {
      process.stdout.write(`${name} failed ${(error as { code?: string }).code ?? error}\n`);
      await delay(WORK_MS);
    }
  }
}

await Promise.all([...names, ...names].map(count));
