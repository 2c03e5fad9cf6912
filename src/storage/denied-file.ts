/** Explains a failure to open a data directory by a file that this process may not use. */
import fs from 'node:fs';
import path from 'node:path';

const { R_OK, W_OK, X_OK } = fs.constants;
const DENIALS: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'EROFS']);
/** A node never opens these. */
const UNUSED = /^(lost\+found|damaged-\d+)$/;

/**
 * A sentence that names the first such file at or below `location`; '' if there is none.
 *
 * @param suffix limits the search to directories, and to the files whose names end in it
 */
export function deniedFileIn(location: string, suffix = ''): string {
  let names: string[];
  try {
    const isDirectory = fs.statSync(location).isDirectory();
    if (!isDirectory && !location.endsWith(suffix)) return '';
    fs.accessSync(location, R_OK | W_OK | (isDirectory ? X_OK : 0));
    names = isDirectory ? fs.readdirSync(location) : [];
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (!DENIALS.has(code)) return '';
    const remedy =
      code === 'EROFS'
        ? 'Make the file system writable for the node; under systemd, see ReadWritePaths='
        : 'Give the data directory and all its files to that user, with chown -R';
    return `user ${process.getuid?.()} may not read and write ${location} (${code}). ${remedy}`;
  }
  for (const name of names.filter((each) => !UNUSED.test(each))) {
    const found = deniedFileIn(path.join(location, name), suffix);
    if (found !== '') return found;
  }
  return '';
}
