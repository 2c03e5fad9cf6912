/** Modules mean the same when their imports and exports are made constants. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import ts from 'typescript';
import { projectFile } from './paths.js';

const step = pathToFileURL(projectFile('src/tools/constant-bindings.mjs')).href;
const { constantBindings } = (await import(step)) as { constantBindings: ts.CustomTransformers };

function compiled(source: string): string {
  const compilerOptions = {
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.ESNext,
    verbatimModuleSyntax: true,
  };
  return ts.transpileModule(source, { compilerOptions, transformers: constantBindings }).outputText;
}

const LOWER = `
  export type Count = number;
  export const ONE: Count = 1, TWO = ONE + 1;
  export const { three } = { three: 3 };
  export class Box { value = early(); }
  export function early(): number { return TWO; }
  export async function* many() { yield ONE; }
  export default function lonely(): number { return 4; }`;

const UPPER = `
  import { sep } from 'node:path';
  import lonely, { Box, type Count, early as renamed, many, ONE, three } from './lower.mjs';
  import * as all from './lower.mjs';
  export { TWO } from './lower.mjs';
  export { ONE };
  export const seen: unknown[] = [sep, lonely(), new Box().value, renamed(), three, all.TWO];
  export const names = [Box.name, renamed.name, many.name];
  export const offered = Object.keys(all);`;

t.test('every form of import and export gives what it gave', async (t) => {
  const directory = t.testdir();
  writeFileSync(path.join(directory, 'lower.mjs'), compiled(LOWER));
  writeFileSync(path.join(directory, 'upper.mjs'), compiled(UPPER));
  const upper: object = await import(pathToFileURL(path.join(directory, 'upper.mjs')).href);
  t.strictSame(
    { ...upper },
    {
      ONE: 1,
      TWO: 2,
      seen: [path.sep, 4, 2, 2, 3, 2],
      names: ['Box', 'early', 'many'],
      offered: ['Box', 'ONE', 'TWO', 'default', 'early', 'many', 'three'],
    },
  );
});

t.test('the code uses constants, and no cell', async (t) => {
  const text = compiled(`import { a } from './x.js'; export const b = a; export const c = b;`);
  t.match(text, 'const a = a$;');
  t.match(text, 'const c = b;');
  t.notMatch(text, 'export const');
});

t.test(
  'an export that may change is refused: who imports it would keep its first value',
  async (t) => {
    t.throws(() => compiled('export let count = 0;'), /not the variable count/);
    t.throws(() => compiled('let count = 0; export { count as n };'), /not the variable count/);
    t.doesNotThrow(() => compiled('let own = 0; const n = own++; export { n };'));
  },
);
