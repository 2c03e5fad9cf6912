/** Reads a data directory's identity for the checks that precede the opening of its log. */
import fs from 'node:fs';
import { type Identity, readIdentity, statePath } from '../../storage/scrub/state-check.js';

/** Null if the directory is new or unreadable. Opening the log reports the latter. */
export function readableIdentity(dataDirectory: string): Identity | null {
  if (!fs.existsSync(statePath(dataDirectory))) return null;
  try {
    return readIdentity(dataDirectory);
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) return null;
    throw error;
  }
}
