/**
 * `npm run pack:languages [DIRECTORY]`: writes the packages of the Python and Go clients. It needs
 * neither dist/ nor node_modules. The default directory is dist-release/. `--go-repository` and
 * `--go-directory` say where the Go module will be published.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { adviceOn, goModuleOf, rewritten } from './go-module.mjs';
import { temporaryDirectory, writeArchive } from './packages.mjs';
import { listFiles, readJson, root } from './project.mjs';

const GO = 'src/clients/go';

/** @typedef {import('./go-module.mjs').GoModule | undefined} GoModule */

/** Reads the command line of this command or of the release. Exits with 2 if it is wrong. */
export function readArguments() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: { 'go-repository': { type: 'string' }, 'go-directory': { type: 'string' } },
    });
    const { version } = readJson('package.json');
    const goModule = goModuleOf(values['go-repository'], values['go-directory'], version);
    return { output: positionals[0] ?? 'dist-release', goModule };
  } catch (error) {
    console.error(`holdfast: ${/** @type {Error} */ (error).message}`);
    process.exit(2);
  }
}

/** @type {(output: string, goModule: GoModule) => string} */
function packGo(output, goModule) {
  const directory = path.join(
    temporaryDirectory(),
    `holdfast-go-${readJson('package.json').version}`,
  );
  for (const file of listFiles([GO]).filter((name) => /\.(go|mod|md)$/.test(name))) {
    const name = path.relative(GO, file);
    const copy = path.join(directory, name);
    fs.cpSync(path.join(root, file), copy);
    if (goModule) fs.writeFileSync(copy, rewritten(goModule, name, fs.readFileSync(copy, 'utf8')));
  }
  fs.cpSync(path.join(root, 'LICENSE'), path.join(directory, 'LICENSE'));
  console.error(`holdfast: ${adviceOn(goModule)}`);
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
 * @param {GoModule} goModule
 * @returns {string[]} the names of the files
 */
export function packLanguages(output, goModule) {
  return [...packPython(output), packGo(output, goModule)];
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const { output, goModule } = readArguments();
  fs.mkdirSync(output, { recursive: true });
  for (const file of packLanguages(output, goModule)) console.log(path.join(output, file));
}
