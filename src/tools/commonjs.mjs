/**
 * Compiles the CommonJS copy of the package's library entries, dist/cjs, for jest and older Node.
 *
 * Where Node can require() an ES module, package.json gives it the ES build instead, so that a
 * process has one copy of each class.
 */

import path from 'node:path';
import { EACH_FILE_ALONE, SourceError, transpile } from './compiler.mjs';
import { importClosure } from './import-closure.mjs';
import { withAssetsInlined } from './inline-assets.mjs';
import { root } from './project.mjs';

const ENTRIES = ['client/index', 'guards/index', 'testing/index'];
const OPTIONS = {
  ...EACH_FILE_ALONE,
  module: 'commonjs',
  moduleResolution: 'bundler',
  verbatimModuleSyntax: false,
  esModuleInterop: true,
  removeComments: true,
};

/**
 * `import.meta.url` becomes the URL of the module's ES build, beside which the command is.
 *
 * @param {string} code
 * @param {string} file relative to dist/cjs
 * @returns {string}
 */
function withoutImportMeta(code, file) {
  const twin = JSON.stringify(path.relative(path.join('cjs', path.dirname(file)), file));
  const url = `require('node:url').pathToFileURL(require('node:path').join(__dirname, ${twin}))`;
  return code.replaceAll('import.meta.url', `${url}.href`);
}

/**
 * @param {Map<string, string>} build the ES modules and their declarations, by paths below dist/
 * @returns {Map<string, string>} the files of the copy, by paths below dist/cjs
 */
export function commonJsOf(build) {
  const directory = path.join(root, 'src');
  /** @type {(file: string) => string} */
  const read = (file) => {
    if (build.has(file)) return build.get(file);
    throw new SourceError(`${path.join('src', file)} is imported, but has no source file`);
  };
  const sources = importClosure(read, ENTRIES, '.js').map((file) => file.replace(/\.js$/, '.ts'));
  const copy = new Map([['package.json', '{ "type": "commonjs" }\n']]);
  for (const [file, code] of transpile(directory, sources, OPTIONS)) {
    copy.set(file, withoutImportMeta(withAssetsInlined(code, path.join(directory, file)), file));
  }
  for (const file of importClosure(read, ENTRIES, '.d.ts')) copy.set(file, read(file));
  return copy;
}
