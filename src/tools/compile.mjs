/**
 * Transpiles src, test, loadtest and native-bench to a mirror of the tree in dist-test/, without
 * checking types. Changed files are replaced atomically, and outputs whose source is gone are
 * deleted.
 */

import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { constantBindings } from './constant-bindings.mjs';
import { listFiles, root } from './project.mjs';

const directories = ['src', 'test', 'loadtest', 'native-bench'];
const copied = new Set(['.html', '.css', '.svg', '.json', '.sql', '.lua']);
const stepChangedMs = fs.statSync(path.join(root, 'src/tools/constant-bindings.mjs')).mtimeMs;

function readOptions() {
  const file = path.join(root, 'tsconfig.json');
  const { config, error } = ts.readConfigFile(file, ts.sys.readFile);
  if (error) throw new Error(ts.flattenDiagnosticMessageText(error.messageText, '\n'));
  const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, root);
  return {
    ...options,
    // transpileModule sees no package.json, from which nodenext would learn that files are modules.
    module: ts.ModuleKind.ESNext,
    moduleResolution: ts.ModuleResolutionKind.Bundler,
    noEmit: false,
    incremental: false,
    inlineSourceMap: true,
  };
}

function isFresh(source, output) {
  const written = fs.statSync(output, { throwIfNoEntry: false });
  const changedMs = Math.max(stepChangedMs, fs.statSync(source).mtimeMs);
  return written !== undefined && written.mtimeMs >= changedMs;
}

function writeWhole(output, text) {
  const part = `${output}.${process.pid}`;
  fs.mkdirSync(path.dirname(output), { recursive: true });
  fs.writeFileSync(part, text);
  fs.renameSync(part, output);
}

/** The output of a source file, relative to the project's root, or undefined if it has none. */
export function outputOf(file) {
  if (file.endsWith('.d.ts')) return undefined;
  if (file.endsWith('.ts')) return path.join('dist-test', `${file.slice(0, -3)}.js`);
  if (file.endsWith('tsconfig.json')) return undefined;
  return copied.has(path.extname(file)) ? path.join('dist-test', file) : undefined;
}

/** Brings dist-test/ up to date. Returns how many files were written. */
export function compile() {
  const options = readOptions();
  const wanted = new Set();
  let written = 0;
  for (const file of listFiles(directories)) {
    const target = outputOf(file);
    if (target === undefined) continue;
    wanted.add(target);
    const source = path.join(root, file);
    const output = path.join(root, target);
    if (isFresh(source, output)) continue;
    const text = fs.readFileSync(source, 'utf8');
    // Stack traces then name the source file, not a file beside the output.
    const sourceRoot = `${path.relative(path.dirname(output), path.dirname(source))}/`;
    const compilerOptions = { ...options, sourceRoot };
    const isScript = file.endsWith('.ts');
    const result = isScript
      ? ts.transpileModule(text, {
          compilerOptions,
          fileName: source,
          transformers: constantBindings,
        })
      : null;
    writeWhole(output, result === null ? text : result.outputText);
    written += 1;
  }
  const outputs = directories.map((directory) => path.join('dist-test', directory));
  for (const file of listFiles(outputs)) {
    if (wanted.has(file) || !/\.(js|html|css)$/.test(file)) continue;
    fs.rmSync(path.join(root, file), { force: true });
  }
  return written;
}
