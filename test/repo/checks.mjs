/** The steps that are not test files. Each is a command, and counts as one test. */

import fs from 'node:fs';
import path from 'node:path';

const labScripts = fs.readdirSync(new URL('../containers/lab', import.meta.url));
const deployScripts = fs
  .readdirSync(new URL('../../docs/deploy', import.meta.url))
  .filter((name) => name.endsWith('.sh'));
const node = (...words) => [process.execPath, ...words];
const types = (project) => node('src/tools/check-types.mjs', project);

export const CHECKS = {
  build: node('src/tools/prepare.mjs'),
  types: types('tsconfig.json'),
  'types-core': types('src/core/tsconfig.json'),
  'types-tools': types('src/tools/tsconfig.json'),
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
  scripts: [
    ...['shellcheck', '--external-sources', '.ci/run', '.ci/long'],
    ...deployScripts.map((name) => `docs/deploy/${name}`),
    ...labScripts.map((name) => `test/containers/lab/${name}`),
  ],
};
