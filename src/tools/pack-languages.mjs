/**
 * `npm run pack:languages [DIRECTORY]`: writes the packages of the Python and Go clients. It needs
 * neither dist/ nor node_modules. The default directory is dist-release/.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { temporaryDirectory, writeArchive } from './packages.mjs';
import { listFiles, readJson, root } from './project.mjs';

const GO = 'src/clients/go';

/** @param {string} output */
function packGo(output) {
  const directory = path.join(
    temporaryDirectory(),
    `holdfast-go-${readJson('package.json').version}`,
  );
  for (const file of listFiles([GO]).filter((name) => /\.(go|mod|md)$/.test(name))) {
    fs.cpSync(path.join(root, file), path.join(directory, path.relative(GO, file)));
  }
  fs.cpSync(path.join(root, 'LICENSE'), path.join(directory, 'LICENSE'));
  return writeArchive(directory, output);
}

/** @param {string} output */
function packPython(output) {
  // Operators build a release to get the server, for which they need no Python.
  if (spawnSync('python3', ['-c', 'import tomllib']).status !== 0) {
    console.error('holdfast: the Python packages are left out; they need python3 3.11 or later');
    return [];
  }
  const backend = path.join(root, 'src/clients/python/build_backend.py');
  return execFileSync('python3', [backend, output], { encoding: 'utf8' }).trim().split('\n');
}

/**
 * @param {string} output an existing directory
 * @returns {string[]} the names of the files
 */
export function packLanguages(output) {
  return [...packPython(output), packGo(output)];
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const [output = 'dist-release'] = parseArgs({ allowPositionals: true }).positionals;
  fs.mkdirSync(output, { recursive: true });
  for (const file of packLanguages(output)) console.log(path.join(output, file));
}
