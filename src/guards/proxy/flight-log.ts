/**
 * A durable record of the proxy's writes in flight, one row per lock.
 *
 * A row that remains after its deadline or a restart quarantines the lock. The write could still
 * arrive after a newer holder's, so writes are refused until an operator lifts the quarantine.
 */
import { checkName } from '../../client/options.js';
import { checkString } from '../arguments.js';
import { checkFence, type Fence, type Mark } from '../fence.js';
import {
  type SqliteDatabase,
  SqliteGuard,
  type SqliteGuardOptions,
} from '../sqlite/sqlite-guard.js';

/** A write whose outcome is unknown. */
export interface Quarantine {
  readonly lock: string;
  readonly token: number;
  /** Method and path, for the operator. */
  readonly what: string;
  /** `timeout`, `broken` or `restart`. */
  readonly reason: string;
}

const TABLE = `CREATE TABLE IF NOT EXISTS holdfast_flights (
  lock_name TEXT COLLATE BINARY PRIMARY KEY,
  token INTEGER NOT NULL,
  what TEXT NOT NULL,
  reason TEXT NOT NULL
) WITHOUT ROWID`;
const START = 'INSERT INTO holdfast_flights (lock_name, token, what, reason) VALUES (?, ?, ?, ?)';
const OVER = 'ON CONFLICT (lock_name) DO UPDATE SET reason = excluded.reason';
const SELECT = 'SELECT lock_name AS lock, token, what, reason FROM holdfast_flights';
/** The `reason` of a write that is still in flight. */
const UNDER_WAY = '';

export class FlightLog {
  readonly guard: SqliteGuard;
  readonly #database: SqliteDatabase;

  constructor(database: SqliteDatabase, options: SqliteGuardOptions = {}) {
    this.guard = new SqliteGuard(database, options);
    this.#database = database;
    database.exec(TABLE);
  }

  /** At startup, quarantines the writes that were in flight when the proxy last stopped. */
  recover(): Quarantine[] {
    this.#database
      .prepare('UPDATE holdfast_flights SET reason = ? WHERE reason = ?')
      .run('restart', UNDER_WAY);
    return this.list();
  }

  /**
   * Checks the token and records the write, in one transaction. Throws StaleTokenError. If the lock
   * is quarantined, returns the quarantine and records nothing.
   */
  start(fence: Fence, what: string): Quarantine | null {
    checkString('what', what);
    const quarantine = this.find(checkFence(fence).lock);
    if (quarantine !== null) return quarantine;
    this.guard.transaction(fence, (database) => {
      database.prepare(START).run(fence.lock, fence.token, what, UNDER_WAY);
    });
    return null;
  }

  /** Checks and records a reader's token, as `start` does, but records no write in flight. */
  admitRead(fence: Fence): Quarantine | null {
    const quarantine = this.find(checkFence(fence).lock);
    if (quarantine === null) this.guard.transaction(fence, () => undefined);
    return quarantine;
  }

  /** Call when the upstream has answered or was never reached. */
  end(lock: string): void {
    this.#database.prepare('DELETE FROM holdfast_flights WHERE lock_name = ?').run(checkName(lock));
  }

  /**
   * Records that the write's outcome is unknown. Recreates the row if a lift removed it while the
   * write was in flight.
   */
  quarantine(fence: Fence, what: string, reason: string): void {
    const { lock, token } = checkFence(fence);
    checkString('what', what);
    checkString('reason', reason);
    this.#database.prepare(`${START} ${OVER}`).run(lock, token, what, reason);
  }

  find(lock: string): Quarantine | null {
    const row = this.#database.prepare(`${SELECT} WHERE lock_name = ?`).get(checkName(lock));
    return row === undefined ? null : { ...(row as Quarantine) };
  }

  /** Up to 1,000 quarantines and writes in flight, ordered by lock name. */
  list(): Quarantine[] {
    const found: Quarantine[] = [];
    for (let after = ''; found.length < 1_000; after = found.at(-1)?.lock ?? '') {
      const row = this.#database
        .prepare(`${SELECT} WHERE lock_name > ? ORDER BY lock_name LIMIT 1`)
        .get(after);
      if (row === undefined) break;
      found.push({ ...(row as Quarantine) });
    }
    return found;
  }

  /**
   * Ends a quarantine, after an operator has verified that the write can no longer arrive. A
   * barrier token also fences off the holder that sent it. Returns the lifted quarantine, or null.
   */
  async lift(lock: string, barrierToken?: number): Promise<Quarantine | null> {
    const quarantine = this.find(lock);
    if (barrierToken !== undefined) await this.guard.raise(lock, barrierToken);
    if (quarantine !== null) this.end(lock);
    return quarantine;
  }

  mark(lock: string): Promise<Mark> {
    return this.guard.mark(lock);
  }
}
