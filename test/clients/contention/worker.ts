/**
 * One contender for the counter. It reads and writes in separate transactions, and never looks at
 * its lease's state in between, so only the lock and the guard prevent a lost update.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type Adapter, ClientError } from '../adapter.js';
import type { Language } from '../adapters/build.js';

export const LOCK = 'contention/counter';
const TTL_MS = 2_000;

/** Each committed write leaves a row in `writes`, even if the worker never learns of the commit. */
export const TABLES = `CREATE TABLE counter AS SELECT 0 AS value;
  CREATE TABLE writes (value int NOT NULL, token bigint NOT NULL, language text NOT NULL)`;

export class Worker {
  readonly errors = new Map<string, number>();
  confirmedWrites = 0;
  pauses = 0;
  /** Set to pause the worker between its next read and write. */
  pausesAfterRead = false;

  constructor(
    readonly language: Language,
    private readonly client: Adapter,
    private readonly database: string,
  ) {}

  async increment(): Promise<void> {
    const fields = { names: [LOCK], ttl_ms: TTL_MS, wait_ms: 10_000 };
    const { id: lease, result } = this.client.start('acquire', fields);
    const grant = await result.catch((error) => this.count(error));
    if (!grant) return delay(50);
    const run = (sql: string) =>
      this.client.call('guarded', { lease, sql, database: this.database });
    try {
      const next = Number((await run('SELECT value::text FROM counter')).value) + 1;
      if (this.pausesAfterRead) {
        this.pausesAfterRead = false;
        await this.pause();
      }
      await run(`WITH updated AS (UPDATE counter SET value = ${next})
        INSERT INTO writes VALUES (${next}, ${grant.token}, '${this.language}')
        RETURNING value::text`);
      this.confirmedWrites += 1;
    } catch (error) {
      this.count(error);
    }
    await this.client.call('release', { lease }).catch((error) => this.count(error));
  }

  /** Stops the process for long enough that its lease expires and others write meanwhile. */
  async pause(): Promise<void> {
    this.pauses += 1;
    this.client.signal('SIGSTOP');
    await delay(TTL_MS * 1.75);
    this.client.signal('SIGCONT');
  }

  private count(error: unknown): undefined {
    if (!(error instanceof ClientError)) throw error;
    this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
  }
}
