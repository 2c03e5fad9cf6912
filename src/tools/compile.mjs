/**
 * Transpiles src, test, loadtest and native-bench to a mirror of the tree in dist-test/, without
 * checking types. Changed files are replaced atomically, and outputs whose source is gone are
 * deleted.
 */

import fs from 'node:fs';
import path from 'node:path';
import { EACH_FILE_ALONE, relocatedMap, transpile } from './compiler.mjs';
import { withConstantBindings } from './constant-bindings.mjs';
import { isAsset, listFiles, root } from './project.mjs';

const DIRECTORIES = ['src', 'test', 'loadtest', 'native-bench'];
/** A change to one of these files can change every output. */
const STEPS = ['tsconfig.json', 'src/tools/compiler.mjs', 'src/tools/constant-bindings.mjs'];

/** @type {(source: string) => number} Unlike mtime, it also rises if an old copy is put back. */
function changedMsOf(source) {
  return fs.statSync(path.join(root, source)).ctimeMs;
}

/** @type {(file: string) => number} 0 for an output that does not exist */
function compiledMsOf(file) {
  return fs.statSync(path.join(root, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/**
 * An output gets a time from before its source was read. A source that is saved while the compiler
 * runs is then newer than its output, and is compiled again.
 *
 * @type {(file: string, contents: string | Buffer, started: Date) => void}
 */
function writeWhole(file, contents, started) {
  const output = path.join(root, file);
  const part = `${output}.${process.pid}`;
  fs.mkdirSync(path.dirname(output), { recursive: true });
  fs.writeFileSync(part, contents);
  fs.utimesSync(part, started, started);
  fs.renameSync(part, output);
}

/**
 * @param {string} file a source file, relative to the project's root
 * @returns {string | undefined} its output, if it has one
 */
export function outputOf(file) {
  if (file.endsWith('.d.ts')) return undefined;
  if (file.endsWith('.ts')) return path.join('dist-test', `${file.slice(0, -3)}.js`);
  return isAsset(file) ? path.join('dist-test', file) : undefined;
}

/**
 * A source map is a file of its own, because it would double the bytes that each process loads. It
 * is written first, since the time of the module says whether both are current.
 *
 * @param {string[]} sources
 * @param {Date} started
 */
function compileModules(sources, started) {
  const compiled = transpile(root, sources, { ...EACH_FILE_ALONE, sourceMap: true });
  for (const source of sources) {
    const name = source.replace(/\.ts$/, '.js');
    const map = relocatedMap(compiled.get(`${name}.map`), outputOf(source), source);
    const code = withConstantBindings(compiled.get(name), source);
    writeWhole(`${outputOf(source)}.map`, map, started);
    writeWhole(outputOf(source), code, started);
  }
}

/** Brings dist-test/ up to date. Throws a SourceError if a file cannot be compiled. */
export function compile() {
  const started = new Date();
  const stepsChangedMs = Math.max(...STEPS.map(changedMsOf));
  const sources = listFiles(DIRECTORIES).filter((file) => outputOf(file) !== undefined);
  const stale = sources.filter(
    (file) => compiledMsOf(outputOf(file)) <= Math.max(stepsChangedMs, changedMsOf(file)),
  );
  compileModules(
    stale.filter((file) => !isAsset(file)),
    started,
  );
  for (const file of stale.filter(isAsset)) {
    writeWhole(outputOf(file), fs.readFileSync(path.join(root, file)), started);
  }
  const wanted = new Set(sources.map(outputOf));
  for (const file of listFiles(DIRECTORIES.map((each) => path.join('dist-test', each)))) {
    if (wanted.has(file.replace(/\.map$/, '')) || !/\.(js|map|html|css)$/.test(file)) continue;
    fs.rmSync(path.join(root, file), { force: true });
  }
}
