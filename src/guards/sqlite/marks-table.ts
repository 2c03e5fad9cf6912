/** The tables that hold the marks in a SQLite file. Invariant: no statement here lowers a mark. */
import { type Mark, markOf } from '../fence.js';
import {
  columnsOf,
  type SqliteDatabase,
  type SqliteStatement,
  statementCache,
} from './database.js';

const TABLE = `CREATE TABLE IF NOT EXISTS holdfast_marks (
  lock_name TEXT COLLATE BINARY PRIMARY KEY,
  token INTEGER NOT NULL,
  refused INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID`;
const FIND_TABLE = "SELECT 1 FROM sqlite_master WHERE name = 'holdfast_marks'";
const READ = 'SELECT token, refused FROM holdfast_marks WHERE lock_name = ?';
const RAISE = `INSERT INTO holdfast_marks (lock_name, token) VALUES (?, ?)
  ON CONFLICT (lock_name) DO UPDATE SET token = max(token, excluded.token)`;
const REFUSE = `INSERT INTO holdfast_marks (lock_name, token, refused) VALUES (?, 0, 1)
  ON CONFLICT (lock_name) DO UPDATE SET refused = refused + 1`;

/** The first reader creates this table, so that opening an existing file writes nothing. */
const SHARED_TABLE = `CREATE TABLE IF NOT EXISTS holdfast_shared_marks (
  lock_name TEXT COLLATE BINARY PRIMARY KEY,
  token INTEGER NOT NULL
) WITHOUT ROWID`;
const FIND_SHARED_TABLE = "SELECT 1 FROM sqlite_master WHERE name = 'holdfast_shared_marks'";
const READ_SHARED = 'SELECT token FROM holdfast_shared_marks WHERE lock_name = ?';
const RAISE_SHARED = `INSERT INTO holdfast_shared_marks (lock_name, token) VALUES (?, ?)
  ON CONFLICT (lock_name) DO UPDATE SET token = max(token, excluded.token)`;

export class MarksTable {
  readonly #database: SqliteDatabase;
  readonly #statement: (text: string) => SqliteStatement;

  constructor(database: SqliteDatabase) {
    this.#database = database;
    this.#statement = statementCache(database);
  }

  exists(): boolean {
    return Boolean(this.#statement(FIND_TABLE).get());
  }

  create(): void {
    this.#database.exec(TABLE);
  }

  read(lock: string): Mark {
    const [token = 0, refused = 0] = columnsOf(this.#statement(READ).get(lock));
    const marks = { token: Number(token), sharedToken: this.#readShared(lock) };
    return markOf(lock, marks, Number(refused));
  }

  raise(lock: string, token: number): void {
    this.#statement(RAISE).run(lock, token);
  }

  raiseShared(lock: string, token: number): void {
    this.#database.exec(SHARED_TABLE);
    this.#statement(RAISE_SHARED).run(lock, token);
  }

  countRefusal(lock: string): void {
    this.#statement(REFUSE).run(lock);
  }

  #readShared(lock: string): number {
    if (!this.#statement(FIND_SHARED_TABLE).get()) return 0;
    return Number(columnsOf(this.#statement(READ_SHARED).get(lock))[0] ?? 0);
  }
}
