/** Finds the manual, which is installed with the command, so that help and advice can name it. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The manual is three levels up in dist, and four in a test build. */
const PATHS = ['../../../docs/', '../../../../docs/'];

/** Replaces each path of a page, such as docs/README.md, with its absolute path on this machine. */
export function withManualPaths(text: string): string {
  return text.replace(/\bdocs\/([\w/-]+\.md)/g, (_path, page: string) => {
    const files = PATHS.map((directory) => new URL(directory + page, import.meta.url));
    const file = files.find((each) => existsSync(each));
    return file === undefined ? `the manual's page ${page}` : fileURLToPath(file);
  });
}
