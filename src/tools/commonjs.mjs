/**
 * Writes the CommonJS copy of the package's library entries, dist/cjs, for jest and older Node.
 *
 * Where Node can require() an ES module, package.json gives it the ES build instead, so that a
 * process has one copy of each class. dist/ must have been built before.
 */

import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { withAssetsInlined } from './inline-assets.mjs';
import { root } from './project.mjs';

const ENTRIES = ['client/index', 'guards/index', 'testing/index'];

/**
 * The files of a build that `entries` need, themselves included.
 *
 * @param {string} directory holds the build
 * @param {string[]} entries relative to `directory`, without an extension
 * @param {'.js' | '.d.ts'} extension
 * @returns {string[]} relative to `directory`
 */
export function importClosure(directory, entries, extension) {
  const files = new Set(entries.map((entry) => entry + extension));
  for (const file of files) {
    const text = fs.readFileSync(path.join(directory, file), 'utf8');
    for (const { fileName } of ts.preProcessFile(text, true, true).importedFiles) {
      if (!fileName.startsWith('.')) continue;
      files.add(path.join(path.dirname(file), fileName.replace(/\.js$/, extension)));
    }
  }
  return [...files];
}

/**
 * `import.meta.url` becomes the URL of the module's ES build, beside which the command is.
 *
 * @param {string} file relative to dist/
 * @returns {string}
 */
function toCommonJs(file) {
  const sourceFile = path.join(root, 'src', file.replace(/\.js$/, '.ts'));
  const source = withAssetsInlined(fs.readFileSync(sourceFile, 'utf8'), sourceFile);
  const twin = JSON.stringify(path.relative(path.join('cjs', path.dirname(file)), file));
  const url = `require('node:url').pathToFileURL(require('node:path').join(__dirname, ${twin}))`;
  const compilerOptions = {
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.CommonJS,
    esModuleInterop: true,
    useDefineForClassFields: false,
    removeComments: true,
  };
  const text = source.replaceAll('import.meta.url', `${url}.href`);
  return ts.transpileModule(text, { compilerOptions, fileName: 'module.ts' }).outputText;
}

/**
 * Removes the comments of a compiled module. Editors show those of the declarations.
 *
 * @param {string} text
 * @returns {string}
 */
export function withoutComments(text) {
  const source = ts.createSourceFile('module.js', text, ts.ScriptTarget.Latest);
  return ts.createPrinter({ removeComments: true }).printFile(source);
}

/** @returns {void} */
export function writeCommonJs() {
  const dist = path.join(root, 'dist');
  /** @type {(file: string, text: string | Buffer) => void} */
  const write = (file, text) => {
    const target = path.join(dist, 'cjs', file);
    fs.mkdirSync(path.dirname(target), { recursive: true });
    fs.writeFileSync(target, text);
  };
  fs.rmSync(path.join(dist, 'cjs'), { recursive: true, force: true });
  write('package.json', '{ "type": "commonjs" }\n');
  for (const file of importClosure(dist, ENTRIES, '.js')) write(file, toCommonJs(file));
  for (const file of importClosure(dist, ENTRIES, '.d.ts')) {
    write(file, fs.readFileSync(path.join(dist, file)));
  }
}
