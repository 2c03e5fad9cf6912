/**
 * Creates directories one level at a time, because Node's recursive mkdir never returns for a path
 * below /proc.
 */
import fs from 'node:fs';
import path from 'node:path';

/** Part of a directory's name while it is being built. No node may start from such a one. */
export const UNFINISHED_MARK = '.unfinished-';

/** True if `directory` lies in the leftovers of an interrupted command. */
export function isUnfinished(directory: string): boolean {
  return path.resolve(directory).includes(UNFINISHED_MARK);
}

/** A data directory holds lease ids and session secrets, so only its owner may enter it. */
export const DATA_DIRECTORY_MODE = 0o700;

/**
 * Makes `directory`, with `mode`, and what is missing above it. One that exists keeps its mode.
 * Throws ENOTDIR, EACCES, ENOENT, ENOSPC, …
 */
export function makeDirectories(directory: string, mode?: number): void {
  const missing: string[] = [];
  let level = path.resolve(directory);
  while (!fs.existsSync(level)) {
    missing.push(level);
    level = path.dirname(level);
  }
  for (let next = missing.pop(); next !== undefined; next = missing.pop()) {
    makeOne(next, missing.length === 0 ? mode : undefined);
  }
  if (!fs.statSync(directory).isDirectory()) throw notDirectory(directory);
}

function makeOne(directory: string, mode: number | undefined): void {
  try {
    fs.mkdirSync(directory, mode);
  } catch (error) {
    // Another process created it first; makeDirectories checks that it is a directory.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
}

function notDirectory(directory: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${directory} is not a directory`), { code: 'ENOTDIR' });
}
