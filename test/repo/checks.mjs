/** The steps that are not test files. Each is a command, and counts as one test. */

import path from 'node:path';

const node = (...words) => [process.execPath, ...words];
const tsc = (project) =>
  node('node_modules/typescript/bin/tsc', '-p', project, '--pretty', 'false');

export const CHECKS = {
  build: node('src/tools/prepare.mjs'),
  // The build checks src with tsc. The native compiler adds the tests in a fraction of its time.
  types: node('node_modules/@typescript/native-preview/bin/tsgo', '-p', '.', '--pretty', 'false'),
  'types-core': tsc('src/core/tsconfig.json'),
  'types-tools': tsc('src/tools/tsconfig.json'),
  lint: node(
    'node_modules/@biomejs/biome/bin/biome',
    'check',
    '--config-path=test/repo/lint.json',
    '--error-on-warnings',
    '--colors=off',
    '--max-diagnostics=50',
    '.',
  ),
  workflows: [path.join(process.env.HOLDFAST_TEST_TOOLS_BIN ?? '', 'actionlint')],
  scripts: ['shellcheck', '--external-sources', '.ci/run', '.ci/long'],
};
