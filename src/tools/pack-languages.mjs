/**
 * `npm run pack:languages [DIRECTORY]`: writes the packages of the Python, Go and Java clients. It
 * needs neither dist/ nor node_modules. The default directory is dist-release/. `--go-repository`
 * and `--go-directory` say where the Go module will be published. `--python-name` gives the Python
 * packages another name on the index, and `--java-group` gives the jar another group id.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { adviceOn, goModuleOf, rewritten } from './go-module.mjs';
import { JAVA_GROUP, packJava } from './pack-java.mjs';
import { temporaryDirectory, writeArchive } from './packages.mjs';
import { listFiles, readJson, root } from './project.mjs';

const GO = 'src/clients/go';
const PYTHON = 'src/clients/python';
const BUILD_PYTHON = `import sys, flit_core.buildapi as flit
print(flit.build_wheel(sys.argv[1]), flit.build_sdist(sys.argv[1]))`;
export const PYTHON_NAME = /^[a-z\d]+([._-][a-z\d]+)*$/;

/** @typedef {import('./go-module.mjs').GoModule | undefined} GoModule */

/**
 * Reads the command line of this command or of the release. Exits with 2 if it is wrong.
 *
 * @param {string[]} more the names of further flags that take a value
 */
export function readArguments(more = []) {
  const names = ['go-repository', 'go-directory', 'python-name', 'java-group', ...more];
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: Object.fromEntries(names.map((name) => [name, { type: 'string' }])),
    });
    const flags = /** @type {Record<string, string | undefined>} */ (values);
    if (!PYTHON_NAME.test(flags['python-name'] ?? 'holdfast')) {
      throw new Error('--python-name must be lower-case letters and digits, joined by - _ or .');
    }
    if (!JAVA_GROUP.test(flags['java-group'] ?? 'holdfast')) {
      throw new Error('--java-group must be a group id in lower case, such as org.example');
    }
    const { version } = readJson('package.json');
    const goModule = goModuleOf(flags['go-repository'], flags['go-directory'], version);
    return { output: positionals[0] ?? 'dist-release', goModule, flags };
  } catch (error) {
    console.error(`holdfast: ${/** @type {Error} */ (error).message}`);
    process.exit(2);
  }
}

/**
 * Turns the pages of the manual that a package's README names into links to this version of them.
 *
 * @type {(directory: string, sourceUrl: string | undefined) => void}
 */
export function linkManual(directory, sourceUrl) {
  if (sourceUrl === undefined) return;
  const file = path.join(directory, 'README.md');
  const tree = `${sourceUrl}/blob/v${readJson('package.json').version}`;
  /** @type {(span: string, page: string) => string} */
  const link = (span, page) => `[${span}](${tree}/${page})`;
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace(/`(docs\/[\w/-]+\.md)`/g, link));
}

/** @type {(output: string, goModule: GoModule, sourceUrl: string | undefined) => string} */
function packGo(output, goModule, sourceUrl) {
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
  linkManual(directory, sourceUrl);
  console.error(`holdfast: ${adviceOn(goModule)}`);
  return writeArchive(directory, output);
}

/** @type {(name?: string, sourceUrl?: string) => string} returns a copy of the Python project */
function releasedPython(name = 'holdfast', sourceUrl = undefined) {
  const directory = temporaryDirectory();
  fs.cpSync(path.join(root, PYTHON), directory, { recursive: true });
  fs.cpSync(path.join(root, 'LICENSE'), path.join(directory, 'LICENSE'));
  const file = path.join(directory, 'pyproject.toml');
  const renamed = fs.readFileSync(file, 'utf8').replace(/^name = .*/m, `name = "${name}"`);
  const urls = sourceUrl ? `\n[project.urls]\nSource = ${JSON.stringify(sourceUrl)}\n` : '';
  fs.writeFileSync(file, renamed + urls);
  linkManual(directory, sourceUrl);
  return directory;
}

/** @type {(output: string, name?: string, sourceUrl?: string) => string[]} */
function packPython(output, name, sourceUrl) {
  const cwd = releasedPython(name, sourceUrl);
  const venv = temporaryDirectory();
  const python = path.join(venv, 'bin/python');
  const [backend] =
    /flit_core==[\d.]+/.exec(fs.readFileSync(`${cwd}/pyproject.toml`, 'utf8')) ?? [];
  // Operators build a release to get the server, for which they need no Python.
  spawnSync('python3', ['-m', 'venv', venv]);
  if (spawnSync(python, ['-m', 'pip', 'install', `${backend}`]).status !== 0) {
    const needs = `they need python3 with venv, and ${backend} from an index`;
    console.error(`holdfast: the Python packages are left out; ${needs}`);
    return [];
  }
  // With a fixed time, the same sources give the same bytes.
  const env = { ...process.env, SOURCE_DATE_EPOCH: '1577836800' };
  const built = temporaryDirectory();
  const words = ['-c', BUILD_PYTHON, built];
  const names = execFileSync(python, words, { cwd, env, encoding: 'utf8' }).trim().split(' ');
  // flit leaves the wheel with the private mode of a temporary file. A new file follows the umask.
  for (const name of names) {
    fs.writeFileSync(path.join(output, name), fs.readFileSync(path.join(built, name)));
  }
  return names;
}

/**
 * @param {string} output an existing directory
 * @param {GoModule} goModule
 * @param {Record<string, string | undefined>} flags
 * @returns {string[]} the names of the files
 */
export function packLanguages(output, goModule, flags) {
  return [
    ...packPython(output, flags['python-name'], flags['source-url']),
    packGo(output, goModule, flags['source-url']),
    ...packJava(output, flags['java-group'], flags['source-url']),
  ];
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const { output, goModule, flags } = readArguments();
  fs.mkdirSync(output, { recursive: true });
  const files = packLanguages(output, goModule, flags);
  for (const file of files) console.log(path.join(output, file));
}
