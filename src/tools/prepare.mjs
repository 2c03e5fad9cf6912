/**
 * npm's `prepare` script: builds dist/ for `npm pack`, `npm install` and an install from git.
 *
 * A fresh clone has no compiler yet, so the dependencies are installed first when it is missing.
 * Everything is printed to standard error: `npm pack --json` owns standard output.
 * HOLDFAST_PREPARE=skip leaves the build to whoever has started the installation.
 */

import fs from 'node:fs';
import path from 'node:path';
import { buildIfStale } from './build.mjs';
import { installMissing, root } from './project.mjs';

if (process.env.HOLDFAST_PREPARE === 'skip') process.exit(0);
if (!fs.existsSync(path.join(root, 'node_modules/typescript'))) installMissing();
if (!buildIfStale()) process.exit(1);
