/**
 * Assembles the contents of the packages `holdfast` and `holdfast-client` from dist/.
 *
 * npm ignores a lock file or a shrinkwrap file inside a tarball that is installed by its path. To
 * pin indirect dependencies, the packages therefore bundle the copies in node_modules.
 */

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { readJson, root } from './project.mjs';

const manifest = readJson('package.json');
// These have an effect only in a clone.
for (const field of ['scripts', 'devDependencies', 'overrides']) delete manifest[field];
/** @type {Record<string, { version: string, dev?: boolean, os?: string[] }>} by directory */
const locked = readJson('package-lock.json').packages;
const MODULES = 'node_modules/';
/** Hidden files, source maps, declarations, and the tracing SDK's builds for bundlers. */
const UNUSED = /\/\.[^/]*$|\.(map|d\.[cm]?ts)$|@opentelemetry\/(?!api\/).*\/build\/es(m|next)$/;
/** Manuals, tests, and msgpackr's builds for browsers. */
const UNUSED_BY_CLIENT = /\.md$|[\\/]test[^\\/]*\.js$|msgpackr[\\/]dist[\\/](?!node\.cjs$)/;

/** The names of the direct and indirect runtime dependencies at the top of node_modules. */
export const RUNTIME = Object.keys(locked)
  .filter((directory) => directory.lastIndexOf(MODULES) === 0 && !locked[directory].dev)
  .map((directory) => directory.slice(MODULES.length));

/** @type {(names: string[]) => Record<string, string>} */
const versionsOf = (names) =>
  Object.fromEntries(names.map((name) => [name, locked[MODULES + name].version]));

/** @returns {string} an empty directory that is deleted when the process exits */
export function temporaryDirectory() {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-pack-'));
  process.once('exit', () => fs.rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * @param {string} directory is packed with GNU tar, and gives the archive its name
 * @param {string} output the directory that receives the archive
 * @returns {string} the archive's file name
 */
export function writeArchive(directory, output) {
  const { dir: parent, base: name } = path.parse(directory);
  const ownership = ['--owner=0', '--group=0', '--mode=go=rX'];
  execFileSync('tar', ['-czf', `${name}.tar.gz`, ...ownership, '-C', parent, name], {
    cwd: output,
  });
  return `${name}.tar.gz`;
}

/** @type {(directory: string, file: string, text: string) => void} */
function write(directory, file, text) {
  fs.mkdirSync(path.dirname(path.join(directory, file)), { recursive: true });
  fs.writeFileSync(path.join(directory, file), text);
}

/**
 * Copies those of the named packages that are installed, without their UNUSED files.
 *
 * @param {string} directory
 * @param {string[]} names
 * @param {(file: string) => boolean} isWanted is given a path relative to the project's root
 */
export function copyDependencies(directory, names, isWanted = () => true) {
  /** @type {(file: string) => boolean} */
  const filter = (file) => !UNUSED.test(file) && isWanted(path.relative(root, file));
  for (const name of names) {
    const [from, to] = [root, directory].map((top) => path.join(top, MODULES, name));
    if (fs.existsSync(from)) fs.cpSync(from, to, { recursive: true, filter });
  }
}

/**
 * Copies the published files of `holdfast`, without its dependencies.
 *
 * @param {string} directory
 * @param {object} fields more fields for its package.json
 */
export function copyProduct(directory, fields = {}) {
  for (const file of [...manifest.files, 'README.md', 'LICENSE']) {
    fs.cpSync(path.join(root, file), path.join(directory, file), { recursive: true });
  }
  write(directory, 'package.json', JSON.stringify({ ...manifest, ...fields }, null, 2));
}

/** @param {string} directory receives `holdfast`. npm adds the binaries for the user's platform. */
export function stageWhole(directory) {
  const binaries = RUNTIME.filter((name) => locked[MODULES + name].os?.length === 1);
  const optionalDependencies = { ...manifest.optionalDependencies, ...versionsOf(binaries) };
  const bundleDependencies = Object.keys(manifest.dependencies);
  const bundled = RUNTIME.filter((name) => !(name in optionalDependencies));
  copyProduct(directory, { optionalDependencies, bundleDependencies });
  copyDependencies(directory, bundled);
  // `npm install -g` assumes that whatever a bundled package names is in the tarball too.
  for (const place of Object.keys(locked)) {
    const file = path.join(place, 'package.json');
    if (place === '' || !fs.existsSync(path.join(directory, file))) continue;
    const { peerDependencies: _peers, ...fields } = readJson(file);
    for (const name of binaries) delete fields.optionalDependencies?.[name];
    write(directory, file, JSON.stringify(fields, null, 2));
  }
}

/** @returns {object} the package.json of `holdfast-client` */
function clientManifest(/** @type {string[]} */ bundled) {
  const { version, keywords, license, type, engines, main, types, typesVersions } = manifest;
  const { './testing': _testing, ...exports } = manifest.exports;
  return {
    name: 'holdfast-client',
    description: 'The client and guards of Holdfast, a distributed lock service with fencing.',
    ...{ version, keywords, license, type, engines, main, types, exports },
    typesVersions: { '*': { guards: typesVersions['*'].guards } },
    dependencies: versionsOf(bundled),
    bundleDependencies: bundled,
  };
}

/** @param {string} directory receives `holdfast-client`: what the client and the guards import */
export async function stageClient(directory) {
  // These need packages that a fresh clone has only just installed.
  const { importClosure } = await import('./import-closure.mjs');
  const { transformSync } = await import('esbuild');
  const entries = ['client/index', 'guards/index'];
  /** @type {(file: string) => string} */
  const read = (file) => fs.readFileSync(path.join(root, file), 'utf8');
  /** @type {(build: string, extension: '.js' | '.d.ts') => string[]} */
  const imported = (build, extension) =>
    importClosure((file) => read(`dist/${file}`), entries, extension).map(
      (file) => `${build}/${file}`,
    );
  // The modules lose their comments and indentation, but keep their names for stack traces.
  // Editors show the comments of the declarations.
  for (const file of [...imported('dist', '.js'), ...imported('dist/cjs', '.js')]) {
    const { code } = transformSync(read(file), { minifyWhitespace: true, lineLimit: 100 });
    write(directory, file, code);
  }
  const assets = [
    'dist/guards/mysql/marks.sql',
    'dist/guards/postgres/marks.sql',
    'dist/guards/redis/guard.lua',
    'LICENSE',
  ];
  for (const file of [...imported('dist/cjs', '.d.ts'), 'dist/cjs/package.json', ...assets]) {
    write(directory, file, read(file));
  }
  // One set of declarations serves both module formats.
  for (const entry of entries) {
    write(directory, `dist/${entry}.d.ts`, `export * from '../cjs/${entry}.js';\n`);
  }
  const bundled = ['aws4fetch', 'msgpackr'];
  copyDependencies(directory, bundled, (file) => !UNUSED_BY_CLIENT.test(file));
  // msgpackr works without its optional accelerator, which is a native module.
  const msgpackr = `${MODULES}msgpackr/package.json`;
  const { optionalDependencies: _accelerator, ...fields } = readJson(msgpackr);
  // Its ES module for Node looks for that accelerator, of which webpack would warn.
  fields.exports = { require: './dist/node.cjs', default: './index.js' };
  write(directory, msgpackr, JSON.stringify(fields, null, 2));
  write(directory, 'README.md', read('src/tools/client-readme.md'));
  write(directory, 'package.json', JSON.stringify(clientManifest(bundled), null, 2));
}
