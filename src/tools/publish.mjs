/**
 * `node src/tools/publish.mjs STEP [DIRECTORY]`: runs one step of .github/workflows/release.yml.
 * The directory holds the release's files, and is dist-release/ by default.
 */

import path from 'node:path';
import { tryCredentials } from './publish/credentials.mjs';
import { maven } from './publish/maven.mjs';
import { checkRelease, ReleaseError } from './publish/settings.mjs';
import { build, github, go, image, npm, tryImage } from './publish/steps.mjs';

/** @type {Record<string, (directory: string) => void | Promise<void>>} */
const STEPS = {
  check: checkRelease,
  build,
  'try-image': tryImage,
  'try-credentials': tryCredentials,
  npm,
  go,
  maven,
  image,
  github,
};

const [step = '', directory = 'dist-release', ...rest] = process.argv.slice(2);
if (!Object.hasOwn(STEPS, step) || rest.length > 0) {
  console.error(`usage: node src/tools/publish.mjs ${Object.keys(STEPS).join('|')} [DIRECTORY]`);
  process.exit(2);
}
try {
  await STEPS[step](path.resolve(directory));
} catch (error) {
  if (!(error instanceof ReleaseError)) throw error;
  for (const line of error.message.split('\n')) console.error(`holdfast: ${line}`);
  process.exitCode = 1;
}
