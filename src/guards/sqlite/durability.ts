/** The settings of a SQLite connection, and the place of its file, on which its marks depend. */
import fs from 'node:fs';
import { checkTimeout } from '../arguments.js';
import { columnsOf, type SqliteDatabase } from './database.js';

const BUSY_MS_DEFAULT = 10_000;
const FILE_COLUMN = 2;
/** Values of `PRAGMA synchronous`, by their number. */
const SYNCHRONOUS = ['OFF', 'NORMAL', 'FULL', 'EXTRA'];
/** By the `type` of Linux's statfs(2). FUSE and 9P are missing, because they can be local. */
const NETWORK_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff53_4d42, 'SMB'],
  [0xfe53_4d42, 'SMB'],
]);

function pragma(database: SqliteDatabase, name: string, column = 0): unknown {
  return columnsOf(database.prepare(`PRAGMA ${name}`).get())[column];
}

/** Makes commits durable, and sets the wait for other processes. It writes nothing to the file. */
export function configure(database: SqliteDatabase, busyMsMax?: number): void {
  const busyMs =
    busyMsMax === undefined
      ? Math.max(BUSY_MS_DEFAULT, Number(pragma(database, 'busy_timeout') ?? 0))
      : checkTimeout('busyMsMax', busyMsMax, 0);
  database.exec(`PRAGMA busy_timeout = ${busyMs}`);
  // The default journal commits by deleting a file, and only EXTRA, the highest level, syncs the
  // directory after that. fullfsync makes macOS flush the drive's cache; others ignore it.
  database.exec('PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON');
}

/** A sentence if the file is known to be on a network file system. */
function networkWeakness(database: SqliteDatabase): string | undefined {
  const file = String(pragma(database, 'database_list', FILE_COLUMN));
  let type: number;
  try {
    type = fs.statfsSync(file).type;
  } catch {
    return undefined; // the database has no file, or this process may not ask
  }
  const name = NETWORK_FILE_SYSTEMS.get(type);
  if (name === undefined) return undefined;
  return `${file} is on ${name}, where SQLite's locks may let two writers in`;
}

/** What could lose a mark of this connection, one sentence each. */
export function weaknessesOf(database: SqliteDatabase): string[] {
  if (pragma(database, 'database_list', FILE_COLUMN) === '') {
    return ['the database is in memory or temporary: marks are lost when it is closed'];
  }
  const network = networkWeakness(database);
  const found: string[] = network === undefined ? [] : [network];
  const journal = pragma(database, 'journal_mode');
  if (journal === 'off' || journal === 'memory') {
    found.push(`journal_mode is ${journal}: a crash during a write can corrupt the marks`);
  }
  const level = Number(pragma(database, 'synchronous'));
  const wanted = journal === 'delete' ? 'EXTRA' : 'FULL';
  if (level < SYNCHRONOUS.indexOf(wanted)) {
    const setting = `synchronous is ${SYNCHRONOUS[level]}, not ${wanted}`;
    found.push(`${setting}: the last marks can be lost in a power failure`);
  }
  return found;
}
