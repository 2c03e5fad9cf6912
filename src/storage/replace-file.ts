/** Replaces a file atomically and durably: a reader sees the old content or the new. */
import fs from 'node:fs';
import path from 'node:path';
import { giveTo, type Owner, ownerFor } from './ownership.js';
import { syncDirectory } from './sync-directory.js';

interface ReplaceOptions {
  /** Where the text is written first. */
  readonly draft?: string;
  readonly mode?: number;
  readonly flag?: string;
  /** Whom root gives the file to. By default its present owner, or else its directory's. */
  readonly owner?: Owner | null;
}

export function replaceFile(
  file: string,
  text: string,
  { draft = `${file}.new`, owner = ownerFor(file), ...options }: ReplaceOptions = {},
): void {
  fs.writeFileSync(draft, text, { ...options, flush: true });
  giveTo(owner, draft);
  fs.renameSync(draft, file);
  syncDirectory(path.dirname(file));
}
