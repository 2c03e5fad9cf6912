/** The files that are generated from the published results. */
import { writeFileSync } from 'node:fs';
import { withBlock } from '../../test/docs/generate/marks.js';
import { readPage } from '../../test/docs/markdown.js';
import { projectFile } from '../../test/repo/paths.js';
import { benchmarksPage } from './page.js';
import { clientsPlot, latencyPlot } from './plots.js';
import { readmeFigures } from './readme.js';
import type { Results } from './results.js';

/** The text of each file, by its path from the project root. */
export function publishedFiles(results: Results): Map<string, string> {
  return new Map([
    ['docs/BENCHMARKS.md', benchmarksPage(results)],
    ['docs/images/latency.svg', latencyPlot(results)],
    ['docs/images/clients.svg', clientsPlot(results)],
    ['README.md', withBlock(readPage('README.md'), 'figures', readmeFigures(results))],
  ]);
}

/** Returns the names of the files. */
export function writePages(results: Results): string[] {
  const files = publishedFiles(results);
  for (const [name, text] of files) writeFileSync(projectFile(name), text);
  return [...files.keys()];
}
