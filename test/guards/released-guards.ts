/** The guards of a release, by default the last one, built from the history. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Guards from '../../src/guards/index.js';
import { buildOldCommit, LAST_RELEASE_COMMIT } from '../model/older-build.js';

/** The type is today's; use only what the commit had. */
export function releasedGuards(commit = LAST_RELEASE_COMMIT): Promise<typeof Guards> {
  const file = path.join(buildOldCommit('whole', commit), 'src/guards/index.js');
  return import(pathToFileURL(file).href);
}
