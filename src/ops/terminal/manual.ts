/** Finds the manual, which is installed with the command, so that help and advice can name it. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The manual is three levels up in dist, and four in a test build. */
const PATHS = ['../../../docs/', '../../../../docs/'];

/** The absolute path of a file below docs/; undefined if it is not installed. */
export function manualFile(name: string): string | undefined {
  const files = PATHS.map((directory) => fileURLToPath(new URL(directory + name, import.meta.url)));
  return files.find((each) => existsSync(each));
}

/** Replaces each path of a page, such as docs/README.md, with its absolute path on this machine. */
export function withManualPaths(text: string): string {
  return text.replace(
    /\bdocs\/([\w/-]+\.md)/g,
    (_path, page: string) => manualFile(page) ?? `the manual's page ${page}`,
  );
}
