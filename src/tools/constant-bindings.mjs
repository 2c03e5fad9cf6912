/**
 * Rewrites a compiled module so that each import and export is copied into a local constant.
 *
 * V8 keeps an exported name in a cell, which it reads and checks at every use, even inside the
 * module. It can fold a local constant into the machine code instead. The two are equivalent as
 * long as no export is reassigned and there is no import cycle; either fails with an error.
 * Without the rewrite, an operation in the apply loop takes 1.14 times the CPU time.
 *
 * Invariant: all code but the import statements keeps its line and column, so the compiler's source
 * map still fits.
 */

// This build of the lexer needs no WebAssembly, so it runs on every processor that Node does.
import { parse } from 'es-module-lexer/js';
import { SourceError } from './compiler.mjs';

/** @typedef {{ start: number, end: number, text: string }} Edit replaces a part of the module */
/** @typedef {import('es-module-lexer').DirectExport} Export */

const EXPORT = 'export';
/** The declarations whose `export` is removed. One that destructures stays as it is. */
const BOUND_DECLARATION = /^export (const [^{[]|class |(async )?function\b)/;

/**
 * The name of the module binding. No identifier in the sources ends with `$`.
 *
 * @type {(name: string) => string}
 */
const cellOf = (name) => `${name}$`;

/**
 * `import { a } from './x.js';` becomes `import { a as a$ } from './x.js'; const a = a$;`.
 *
 * @param {string} code
 * @param {import('es-module-lexer').Import} found
 * @returns {Edit[]}
 */
function bindImport(code, found) {
  if (found.type !== 'static' || !found.specifier.startsWith('.')) return [];
  const { importStart: start, importEnd: end } = found;
  const statement = code.slice(start, end);
  const bare = statement.replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, ' ');
  const [, before, list = '', after] = /^(import [^{'"]*)\{([^}]*)\}(.*)/s.exec(bare) ?? [];
  const names = [...list.matchAll(/([^\s,]+)(?:\s+as\s+([^\s,]+))?/g)];
  if (names.length === 0) return [];
  const cells = names.map(([, name, local = name]) => `${name} as ${cellOf(local)}`);
  const copies = names.map(([, name, local = name]) => `${local} = ${cellOf(local)}`);
  const line = `${before}{ ${cells.join(', ')} }${after}; const ${copies.join(', ')}`;
  const lineBreaks = statement.replace(/[^\n]/g, '');
  return [{ start, end, text: lineBreaks + line.replaceAll('\n', ' ') }];
}

/**
 * Whether an export could be reassigned. A name in a list, as in `export { a }`, could unless it
 * has a declaration of its own as a constant, class or function.
 *
 * @param {string} code
 * @param {Export} found
 * @returns {boolean}
 */
function isVariable(code, { exportStart, localName }) {
  const statement = code.slice(exportStart);
  if (!statement.startsWith('export {')) return /^export (let|var) /.test(statement);
  const declarations = /^(?:export )?(?:const|class|(?:async )?function\*?) ([^\s(]+)/gm;
  return ![...code.matchAll(declarations)].some(([, name]) => name === localName);
}

/**
 * Spaces replace the first word of `export const a = 1;`, and the end of the module gets
 * `const a$ = a; export { a$ as a };`.
 *
 * @param {string} code
 * @param {Export[]} exports
 * @returns {Edit[]}
 */
function bindExports(code, exports) {
  const bound = exports.filter((each) => BOUND_DECLARATION.test(code.slice(each.exportStart)));
  const starts = [...new Set(bound.map(({ exportStart }) => exportStart))];
  const spaces = ' '.repeat(EXPORT.length);
  const cells = bound.map(
    ({ name }) => `const ${cellOf(name)} = ${name}; export { ${cellOf(name)} as ${name} };\n`,
  );
  const end = /\/\/# sourceMappingURL=\S+\s*$/.exec(code)?.index ?? code.length;
  return [
    ...starts.map((start) => ({ start, end: start + EXPORT.length, text: spaces })),
    { start: end, end, text: cells.join('') },
  ];
}

/**
 * Throws a SourceError for an exported variable, because importers would keep its first value.
 *
 * @param {string} code an ES module as the compiler prints it
 * @param {string} source the name of its source file, for errors
 * @returns {string}
 */
export function withConstantBindings(code, source) {
  const [imports, exports] = parse(code, source);
  const own = exports.filter((each) => each.type === 'direct');
  const variable = own.find((each) => isVariable(code, each));
  if (variable) {
    const name = variable.localName;
    const advice = `declare it by itself, as \`export const ${name} = …\``;
    throw new SourceError(`${source}: export a constant, not the variable ${name}; ${advice}`);
  }
  const edits = [...imports.flatMap((each) => bindImport(code, each)), ...bindExports(code, own)];
  let result = '';
  let copied = 0;
  for (const { start, end, text } of edits.sort((left, right) => left.start - right.start)) {
    result += code.slice(copied, start) + text;
    copied = end;
  }
  return result + code.slice(copied);
}
