/** Lists everything that `npm run docs` writes: whole pages, and marked blocks in other pages. */

import { publishedFiles } from '../../../loadtest/publish/published-files.js';
import { readResults } from '../../../loadtest/publish/results.js';
import { faultTable } from '../../../src/storage/scrub/fault.js';
import { readPage } from '../markdown.js';
import { alertIndex } from './alert-index.js';
import { cliPage } from './cli-reference.js';
import { VIEWS_FILE, viewsSource } from './client-views.js';
import { constantsPage } from './constants-reference.js';
import { degradationTable } from './degradation.js';
import { JAVA_SCHEMA_FILE, javaSchemaSource } from './java-schema.js';
import { GENERATED_MARK, withBlock } from './marks.js';
import { metricsPage } from './metrics-reference.js';
import { commandsPage, errorsPage, examplesPage, httpPage } from './protocol-reference.js';
import { rowsPage } from './rows-reference.js';

/** The expected text of each file, by its path from the project root. */
export async function generatedPages(): Promise<Map<string, string>> {
  const pages = new Map([
    ...publishedFiles(readResults()),
    ['docs/deploy/chart/files/alerts.yml', readPage('docs/monitoring/alerts.yml')],
    [VIEWS_FILE, viewsSource()],
    [JAVA_SCHEMA_FILE, javaSchemaSource()],
  ]);
  const references = {
    cli: cliPage(),
    commands: commandsPage(),
    constants: constantsPage(),
    errors: errorsPage(),
    'http-api': httpPage(),
    metrics: await metricsPage(),
    'protocol-examples': examplesPage(),
    rows: rowsPage(),
  };
  for (const [name, paragraphs] of Object.entries(references)) {
    pages.set(`docs/reference/${name}.md`, `${GENERATED_MARK}\n${paragraphs.join('\n\n')}\n`);
  }
  const blocks = [
    ['docs/reference/dependencies.md', 'degradation', degradationTable()],
    ['docs/operations/runbooks.md', 'faults', faultTable()],
    ['docs/operations/runbooks.md', 'alerts', alertIndex()],
  ] as const;
  for (const [file, name, text] of blocks) {
    pages.set(file, withBlock(pages.get(file) ?? readPage(file), name, text));
  }
  return pages;
}
