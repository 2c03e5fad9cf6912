/**
 * Opens the SQLite guard of a `holdfast guard` command. SQLite blocks the event loop while it waits
 * for a lock, so no timer can end the wait; each statement gets the time that is left instead.
 *
 * Only `migrate` and a barrier create the table of marks, because a write proxy starts on any file
 * that has it.
 */
import path from 'node:path';
import { checkName } from '../../client/options.js';
import type { Deadline } from '../deadline.js';
import { checkToken, markOf } from '../fence.js';
import type { Guard } from '../guard.js';
import type { SqliteDatabase } from '../sqlite/database.js';
import { configure, weaknessesOf } from '../sqlite/durability.js';
import { MarksTable } from '../sqlite/marks-table.js';
import { Tally } from '../tally.js';
import type { OpenGuard } from './opened.js';

/** Wraps the database so that every lock wait ends at the deadline. */
export function boundedDatabase(database: SqliteDatabase, deadline: Deadline): SqliteDatabase {
  const bounded = (): SqliteDatabase => {
    database.exec(`PRAGMA busy_timeout = ${deadline.remainingMs}`);
    return database;
  };
  return { exec: (text) => bounded().exec(text), prepare: (text) => bounded().prepare(text) };
}

export function locateMarks(file: string): string {
  return `table holdfast_marks in ${path.resolve(file)}`;
}

function guardOf(marks: MarksTable): Guard {
  const tally = new Tally('sqlite');
  return {
    tally,
    mark: async (lock) => {
      checkName(lock);
      return marks.exists() ? marks.read(lock) : markOf(lock, { token: 0 }, 0);
    },
    raise: async (lock, token) => {
      checkName(lock);
      checkToken(token);
      marks.create();
      marks.raise(lock, token);
      const mark = marks.read(lock);
      tally.onRaised({ lock, token }, mark.token);
      return mark;
    },
  };
}

export function openSqlite(
  database: SqliteDatabase & { close(): void },
  file: string,
  deadline: Deadline,
): OpenGuard {
  try {
    const bounded = boundedDatabase(database, deadline);
    configure(bounded);
    const marks = new MarksTable(bounded);
    return {
      guard: guardOf(marks),
      locate: () => locateMarks(file),
      migrate: async () => marks.create(),
      weaknesses: async () => weaknessesOf(bounded),
      close: () => database.close(),
    };
  } catch (error) {
    database.close();
    throw error;
  }
}
