/**
 * One contender for the counter. It reads and writes in separate transactions, and never looks at
 * its lease's state in between, so only the lock and the guard prevent a lost update.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type Adapter, ClientError } from '../adapter.js';
import type { ClientName } from '../adapters/build.js';

export const LOCK = 'contention/counter';
const TTL_MS = 2_000;
const BURST_CALLS = 12;

/** Each committed write leaves a row in `writes`, even if the worker never learns of the commit. */
export const TABLES = `CREATE TABLE counter AS SELECT 0 AS value;
  CREATE TABLE writes (value int NOT NULL, token bigint NOT NULL, language text NOT NULL)`;

export class Worker {
  readonly errors = new Map<string, number>();
  confirmedWrites = 0;
  pauses = 0;
  /** Set to pause the worker between its next read and write. */
  pausesAfterRead = false;
  private lastTurn: Promise<unknown> = Promise.resolve();

  constructor(
    readonly language: ClientName,
    private readonly client: Adapter,
    private readonly database: string,
  ) {}

  async increment(): Promise<void> {
    const fields = { names: [LOCK], ttl_ms: TTL_MS, wait_ms: 10_000 };
    const { id: lease, result } = this.client.start('acquire', fields);
    const grant = await result.catch((error) => this.count(error));
    if (!grant) return delay(50);
    const run = (sql: string) =>
      this.inTurn(() => this.client.call('guarded', { lease, sql, database: this.database }));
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

  /**
   * Takes and releases several locks at once, so that the client sends batches. They are below the
   * counter's name and move with it, and the counter's own calls join those batches.
   */
  async burst(): Promise<void> {
    const cycle = async (_: unknown, at: number): Promise<void> => {
      const names = [`${LOCK}/${this.client.pid}/${at}`];
      const fields = { names, ttl_ms: TTL_MS, wait_ms: 10_000 };
      const { id: lease, result } = this.client.start('acquire', fields);
      await result.then(() => this.client.call('release', { lease }));
    };
    const cycles = Array.from({ length: BURST_CALLS }, cycle);
    await Promise.all(cycles.map((each) => each.catch((error) => this.count(error))));
  }

  /** Returns a worker in a forked child. It inherits this one's wait, lease or release. */
  async fork(): Promise<Worker> {
    return new Worker(this.language, await this.inTurn(() => this.client.fork()), this.database);
  }

  kill(): void {
    this.client.signal('SIGKILL');
  }

  /** Stops the process for long enough that its lease expires and others write meanwhile. */
  async pause(): Promise<void> {
    this.pauses += 1;
    this.client.signal('SIGSTOP');
    await delay(TTL_MS * 1.75);
    this.client.signal('SIGCONT');
  }

  /** Keeps a fork out of a transaction, because no database driver survives that. */
  private inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.lastTurn.then(step);
    this.lastTurn = result.catch(() => undefined);
    return result;
  }

  private count(error: unknown): undefined {
    if (!(error instanceof ClientError)) throw error;
    this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
  }
}
