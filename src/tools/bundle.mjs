/**
 * Replaces a module of dist/ by a few files with all that it imports, apart from packages. Node
 * takes about a millisecond to find and read each file. What is imported late is still loaded late.
 */

import fs from 'node:fs';
import path from 'node:path';
import { build } from 'esbuild';

/**
 * Modules find files and workers from their own URL, so each keeps the one that it has in dist/.
 *
 * @type {(entry: string) => import('esbuild').Plugin}
 */
const ownUrls = (entry) => ({
  name: 'own-urls',
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path: file }) => {
      const relative = path.relative(path.dirname(entry), file).replaceAll(path.sep, '/');
      const url = `new URL(${JSON.stringify(relative)}, import.meta.url).href`;
      return { contents: fs.readFileSync(file, 'utf8').replaceAll('import.meta.url', url) };
    });
  },
});

/** @type {(entry: string) => Promise<unknown>} `entry` is an absolute path. */
export function bundleInPlace(entry) {
  return build({
    entryPoints: [entry],
    outdir: path.dirname(entry),
    splitting: true,
    chunkNames: `${path.basename(entry, '.js')}-[hash]`,
    allowOverwrite: true,
    absWorkingDir: path.dirname(entry),
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    keepNames: true,
    sourcemap: true,
    sourcesContent: false,
    tsconfigRaw: {},
    plugins: [ownUrls(fs.realpathSync(entry))],
  });
}
