/** The examples of the guide to the test doubles run as printed. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { projectFile } from '../../repo/paths.js';
import { run, scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const directory = scratchDirectory(t);

function save(language: string, ...files: string[]): void {
  const blocks = codeBlocks(readPage('docs/guide/testing.md'));
  for (const [at, { text }] of blocks.filter((block) => block.language === language).entries()) {
    fs.writeFileSync(path.join(directory, files[at]!), text);
  }
}

t.test('Python', async (t) => {
  save('python', 'test_invoices.py', 'tasks.py', 'test_tasks.py');
  const environment = { PYTHONPATH: projectFile('src/clients/python') };
  const output = await run(directory, ['sh', '-c', 'python3 -B -m unittest 2>&1'], environment);
  t.match(output, /^Ran 6 tests.*^OK$/ms);
});

t.test('Go', async (t) => {
  save('go', 'invoices_test.go');
  const go = (...words: string[]) => run(directory, ['go', ...words], GO_ENVIRONMENT);
  const replace = `-replace=holdfast=${projectFile('src/clients/go')}`;
  await go('mod', 'init', 'invoices');
  await go('mod', 'edit', '-require=holdfast@v0.0.0', replace);
  t.equal((await go('test', '-v')).match(/^--- PASS/gm)?.length, 3);
});
