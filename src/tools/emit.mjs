/**
 * Writes dist/: the ES modules with constant bindings, their source maps and declarations, the
 * assets, a CommonJS copy, and the bundles of `holdfast lock`. It deletes every other file there,
 * and checks no types.
 *
 * If a source cannot be compiled, it exits with status 1 and writes nothing. It runs in its own
 * process, because it imports a package that its caller may have only just installed.
 */

import fs from 'node:fs';
import path from 'node:path';
import { bundleInPlace } from './bundle.mjs';
import { commonJsOf } from './commonjs.mjs';
import { relocatedMap, succeeds, transpile } from './compiler.mjs';
import { withConstantBindings } from './constant-bindings.mjs';
import { withAssetsInlined } from './inline-assets.mjs';
import { isAsset, listFiles, listProductSources, root } from './project.mjs';

const src = path.join(root, 'src');
const dist = path.join(root, 'dist');
/** The programs that start for each job of `holdfast lock`. No module imports from them. */
const BUNDLED = ['cli/start-lock.js', 'cli/watchdog/main.js'];

/** @type {(file: string, text: string) => string} completes an output of the compiler */
function finish(file, text) {
  if (file.endsWith('.d.ts')) return text;
  const source = path.join(src, file.replace(/\.js(\.map)?$/, '.ts'));
  if (file.endsWith('.map')) return relocatedMap(text, path.join(dist, file), source);
  return withAssetsInlined(withConstantBindings(text, path.relative(root, source)), source);
}

/** @returns {Map<string, string | Buffer>} the contents of dist/, by paths below it */
function compileProduct() {
  const sources = listProductSources().map((file) => path.relative('src', file));
  const modules = sources.filter((file) => file.endsWith('.ts'));
  const compiled = transpile(src, modules, {}, 'tsconfig.build.json');
  const outputs = new Map();
  for (const [file, text] of compiled) outputs.set(file, finish(file, text));
  for (const [file, text] of commonJsOf(compiled)) outputs.set(path.join('cjs', file), text);
  for (const file of sources.filter(isAsset)) {
    outputs.set(file, fs.readFileSync(path.join(src, file)));
  }
  return outputs;
}

/** @param {Map<string, string | Buffer>} outputs */
function writeDist(outputs) {
  for (const file of listFiles(['dist'])) {
    if (!outputs.has(path.relative('dist', file)))
      fs.rmSync(path.join(root, file), { force: true });
  }
  for (const [file, contents] of outputs) {
    fs.mkdirSync(path.dirname(path.join(dist, file)), { recursive: true });
    fs.writeFileSync(path.join(dist, file), contents);
  }
  // npm links `bin` without making it executable when the package is the clone itself.
  fs.chmodSync(path.join(dist, 'cli/main.js'), 0o755);
}

if (succeeds(() => writeDist(compileProduct()))) {
  for (const entry of BUNDLED) await bundleInPlace(path.join(dist, entry));
} else {
  process.exitCode = 1;
}
