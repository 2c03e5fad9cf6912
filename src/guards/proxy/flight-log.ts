/**
 * A durable record of the proxy's writes in flight, one row per lock.
 *
 * A row that remains without a final answer quarantines the lock. The write could still arrive
 * after a newer holder's, so writes are refused until an operator lifts the quarantine.
 */
import { badRequest } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import { checkMethods, checkString } from '../arguments.js';
import { checkFence, type Fence, type Mark } from '../fence.js';
import {
  columnsOf,
  rollBack,
  type SqliteDatabase,
  type SqliteStatement,
  statementCache,
} from '../sqlite/database.js';
import { configure } from '../sqlite/durability.js';
import { MarksTable } from '../sqlite/marks-table.js';
import { SqliteGuard } from '../sqlite/sqlite-guard.js';
import { checkStatus } from './final-statuses.js';

/** A write whose outcome is unknown. */
export interface Quarantine {
  readonly lock: string;
  readonly token: number;
  /** Method and path, for the operator. */
  readonly what: string;
  /** `timeout`, `broken`, `restart`, or a status as in `status 502`. */
  readonly reason: string;
  /** The upstream's status, if that has caused the quarantine. */
  readonly status?: number;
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
const LOCKS_OF_REASON =
  'SELECT json_group_array(lock_name) AS locks FROM holdfast_flights WHERE reason = ?';
/** The `reason` of a write that is still in flight. */
const UNDER_WAY = '';
const LISTED_MAX = 1_000;

/** What to do about a file without marks. */
export const NO_MARKS_ADVICE =
  'a proxy that has run before needs the file of that run; before the first run, create it with ' +
  'holdfast guard migrate --sqlite FILE';

/** The status is stored in the reason, so that every release reads and writes the same table. */
export function reasonOfStatus(status: number): string {
  return `status ${status}`;
}

function quarantineOf(row: unknown): Quarantine {
  const [lock, token, what, reason] = columnsOf(row) as [string, number, string, string];
  const stored = { lock, token: Number(token), what, reason };
  const status = /^status (\d+)$/.exec(stored.reason)?.[1];
  return status === undefined ? stored : { ...stored, status: Number(status) };
}

export class FlightLog {
  readonly guard: SqliteGuard;
  readonly #database: SqliteDatabase;
  readonly #statement: (text: string) => SqliteStatement;

  /** Creates the tables that the database lacks. */
  constructor(database: SqliteDatabase) {
    // Recording a reader's POST is a write to this file. The proxy decides whether it may be sent.
    this.guard = new SqliteGuard(database, { refuseSharedWrites: false });
    this.#database = database;
    this.#statement = statementCache(database);
    database.exec(TABLE);
  }

  /**
   * Throws BAD_REQUEST `database` unless it has the table of marks. A new file may stand in for a
   * lost one, as in a container without its volume, and would let every stale token through.
   */
  static open(database: SqliteDatabase): FlightLog {
    checkMethods('database', database, ['exec', 'prepare']);
    configure(database);
    if (new MarksTable(database).exists()) return new FlightLog(database);
    const given = 'the database has no table holdfast_marks';
    throw badRequest('database', `${given}; ${NO_MARKS_ADVICE}, or with new SqliteGuard(database)`);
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
    this.guard.transaction(fence, () => {
      this.#statement(START).run(fence.lock, fence.token, what, UNDER_WAY);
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
    this.#statement('DELETE FROM holdfast_flights WHERE lock_name = ?').run(checkName(lock));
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
    const row = this.#statement(`${SELECT} WHERE lock_name = ?`).get(checkName(lock));
    return row === undefined ? null : quarantineOf(row);
  }

  /** Up to 1,000 quarantines and writes in flight, ordered by lock name. */
  list(): Quarantine[] {
    const found: Quarantine[] = [];
    for (let after = ''; found.length < LISTED_MAX; after = found.at(-1)?.lock ?? '') {
      const row = this.#database
        .prepare(`${SELECT} WHERE lock_name > ? ORDER BY lock_name LIMIT 1`)
        .get(after);
      if (row === undefined) break;
      found.push(quarantineOf(row));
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

  /** Ends every quarantine that this status has caused, and returns the names of their locks. */
  liftStatus(status: number): string[] {
    const reason = reasonOfStatus(checkStatus('status', status));
    const database = this.#database;
    database.exec('BEGIN IMMEDIATE');
    try {
      const [locks] = columnsOf(database.prepare(LOCKS_OF_REASON).get(reason));
      database.prepare('DELETE FROM holdfast_flights WHERE reason = ?').run(reason);
      database.exec('COMMIT');
      return JSON.parse(String(locks));
    } catch (error) {
      rollBack(database, error);
      throw error;
    }
  }

  mark(lock: string): Promise<Mark> {
    return this.guard.mark(lock);
  }
}
