/**
 * npm's `prepare` script: builds dist/ for `npm pack`, `npm install` and an install from git.
 *
 * In a fresh clone it first installs the dependencies, to get the compiler. All output goes to
 * standard error, because `npm pack --json` uses standard output. HOLDFAST_PREPARE=skip skips the
 * build.
 */

import fs from 'node:fs';
import path from 'node:path';
import { buildAndCheck, buildIfStale } from './build.mjs';
import { installMissing, root } from './project.mjs';

if (process.env.HOLDFAST_PREPARE === 'skip') process.exit(0);
const TOOLS = ['typescript-native', 'es-module-lexer'];
if (!TOOLS.every((name) => fs.existsSync(path.join(root, 'node_modules', name)))) {
  // For `npm install -g git+…`, npm links its temporary clone into the global directory instead of
  // installing the compiler, and then unpacks the dependencies over that link.
  if (process.env.npm_config_global === 'true' && path.basename(root).startsWith('git-clone')) {
    console.error(
      'holdfast: npm cannot build a global installation from a git URL. ' +
        'Run `npm pack URL`, then `npm install -g` with the tarball.',
    );
    process.exit(1);
  }
  installMissing();
}
// Installing needs no type check, but a package must not be made without one.
const isPacking = ['pack', 'publish'].includes(process.env.npm_command);
if (!(isPacking ? buildAndCheck() : buildIfStale())) process.exit(1);
