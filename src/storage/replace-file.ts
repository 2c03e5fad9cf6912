/** Replaces a file atomically and durably: a reader sees the old content or the new. */
import fs from 'node:fs';
import path from 'node:path';
import { syncDirectory } from './sync-directory.js';

/** The text is first written to `draft`, with the other options, and then renamed. */
export function replaceFile(
  file: string,
  text: string,
  { draft = `${file}.new`, ...options }: { draft?: string; mode?: number; flag?: string } = {},
): void {
  fs.writeFileSync(draft, text, { ...options, flush: true });
  fs.renameSync(draft, file);
  syncDirectory(path.dirname(file));
}
