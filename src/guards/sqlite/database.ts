/** What the guard needs of a SQLite driver. */
import { suppress } from '../../client/errors.js';

/** A prepared statement of node:sqlite or better-sqlite3. */
export interface SqliteStatement {
  get(...values: (string | number)[]): unknown;
  run(...values: (string | number)[]): unknown;
}

/** An open database: `DatabaseSync` of node:sqlite, or a compatible object. */
export interface SqliteDatabase {
  exec(text: string): unknown;
  prepare(text: string): SqliteStatement;
}

/** The values of a row in order, whether the connection gives objects or arrays. */
export function columnsOf(row: unknown): unknown[] {
  return Object.values(row ?? []);
}

/** Rolls back after `reason`, which stays the error that the caller sees. */
export function rollBack(database: SqliteDatabase, reason: unknown): void {
  try {
    database.exec('ROLLBACK');
  } catch (error) {
    suppress(reason, error); // after some errors SQLite has already rolled back
  }
}

/** Prepares each of the guard's own statements once. */
export function statementCache(database: SqliteDatabase): (text: string) => SqliteStatement {
  const statements = new Map<string, SqliteStatement>();
  return (text) => {
    const statement = statements.get(text) ?? database.prepare(text);
    statements.set(text, statement);
    return statement;
  };
}
