/** Runs the native TypeScript compiler. */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { root } from './project.mjs';

/** Not bin/tsc, which has no extension, so a loader in NODE_OPTIONS can take it for CommonJS. */
const COMPILER = path.join(root, 'node_modules/typescript-native/lib/tsc.js');
const OUTPUT_BYTES_MAX = 256 << 20;

/** Compiler options with which each file is compiled by itself, without reading its imports. */
export const EACH_FILE_ALONE = { noResolve: true, types: [], lib: ['es5'] };

/** A fault in the sources. The message names the file, so a stack trace would add nothing. */
export class SourceError extends Error {
  code = 'SOURCE_ERROR';
}

/**
 * Throws a SourceError with the compiler's output if it fails.
 *
 * @param {string} project the path of a tsconfig file
 * @param {string[]} flags
 */
function runCompiler(project, ...flags) {
  const words = [COMPILER, '--project', project, '--pretty', 'false', ...flags];
  const { status, signal, error, stdout, stderr } = spawnSync(process.execPath, words, {
    cwd: root,
    encoding: 'utf8',
    maxBuffer: OUTPUT_BYTES_MAX,
  });
  if (error) throw error;
  if (status === 0) return;
  const end = `the compiler ended with ${signal ?? `status ${status}`}`;
  throw new SourceError(`${stdout}${stderr}`.trim() || end);
}

/**
 * Runs a step of the build, and prints a SourceError of it to standard error.
 *
 * @param {() => unknown} step
 * @returns {boolean} whether the step succeeded
 */
export function succeeds(step) {
  try {
    step();
    return true;
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    console.error(error.message);
    return false;
  }
}

/**
 * @param {string} project the path of a tsconfig file, relative to the root
 * @returns {boolean} whether it has no type error. Errors are printed to standard error.
 */
export function checkTypes(project) {
  return succeeds(() => runCompiler(project, '--noEmit'));
}

/**
 * Compiles files without checking their types. Throws a SourceError for a syntax error.
 *
 * @param {string} directory the absolute path of a directory that contains all sources
 * @param {string[]} files relative to `directory`
 * @param {object} options compiler options, which override those of `base`
 * @param {string} base a tsconfig file, relative to the root
 * @returns {Map<string, string>} the text of each output, by a path such as `client/index.js`
 */
export function transpile(directory, files, options, base = 'tsconfig.json') {
  if (files.length === 0) return new Map();
  const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-compile-'));
  const outDir = path.join(scratch, 'outputs');
  const project = {
    extends: path.join(root, base),
    compilerOptions: {
      noCheck: true,
      noEmit: false,
      incremental: false,
      tsBuildInfoFile: null,
      typeRoots: [path.join(root, 'node_modules/@types')],
      rootDir: directory,
      outDir,
      ...options,
    },
    include: [],
    files: files.map((file) => path.join(directory, file)),
  };
  try {
    fs.writeFileSync(path.join(scratch, 'tsconfig.json'), JSON.stringify(project));
    runCompiler(scratch);
    const names = fs.readdirSync(outDir, { recursive: true, encoding: 'utf8' });
    const outputs = names.filter((name) => /\.(js|js\.map|d\.ts)$/.test(name));
    return new Map(outputs.map((name) => [name, fs.readFileSync(path.join(outDir, name), 'utf8')]));
  } finally {
    fs.rmSync(scratch, { recursive: true, force: true });
  }
}

/**
 * Makes a source map of `transpile` name its source from the place where the module is written.
 *
 * @param {string} map
 * @param {string} output the path of the compiled module
 * @param {string} source the path of its source
 * @returns {string}
 */
export function relocatedMap(map, output, source) {
  const url = path.relative(path.dirname(output), source).replaceAll(path.sep, '/');
  return JSON.stringify({ ...JSON.parse(map), sources: [url] });
}
