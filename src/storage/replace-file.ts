/**
 * Replaces a file atomically and durably: a reader sees the old content or the new. The file keeps
 * its mode and its group.
 */
import fs from 'node:fs';
import path from 'node:path';
import { copyAccess, giveTo, type Owner, ownerFor } from './ownership.js';
import { syncDirectory } from './sync-directory.js';

interface ReplaceOptions {
  /** Where the text is written first. */
  readonly draft?: string;
  /** For a file that does not exist yet. Without access for others, it marks a secret. */
  readonly mode?: number;
  /** Whom root gives the file to. By default its present owner, or else its directory's. */
  readonly owner?: Owner | null;
}

export function replaceFile(
  file: string,
  text: string,
  { draft = `${file}.new`, owner = ownerFor(file), mode }: ReplaceOptions = {},
): void {
  const stats = fs.statSync(file, { throwIfNoEntry: false });
  const replaced = stats?.isFile() ? stats : undefined;
  const isSecret = mode !== undefined && (mode & 0o007) === 0;
  // A new draft cannot be a link to another file, whose mode would be changed.
  fs.rmSync(draft, { force: true });
  const handle = fs.openSync(draft, 'wx', replaced === undefined ? mode : 0o600);
  try {
    if (replaced !== undefined) copyAccess(replaced, handle, isSecret);
    fs.writeFileSync(handle, text);
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
  giveTo(owner, draft);
  fs.renameSync(draft, file);
  syncDirectory(path.dirname(file));
}
