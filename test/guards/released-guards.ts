/** The guards of released commits, built from the history, to share a store with today's. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Guards from '../../src/guards/index.js';
import { buildOldCommit } from '../model/older-build.js';

/** The last commit whose guards keep no shared mark. */
const WITHOUT_SHARED_MARK = 'cf2fba9a48f48ecbd3d642962ef1224f6dbe0d96';

/** The type is today's; use only what the commit had. */
export function releasedGuards(commit = WITHOUT_SHARED_MARK): Promise<typeof Guards> {
  const file = path.join(buildOldCommit('whole', commit), 'src/guards/index.js');
  return import(pathToFileURL(file).href);
}
