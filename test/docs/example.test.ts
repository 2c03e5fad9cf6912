import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import ts from 'typescript';
import { matchExactly } from '../repo/match-exactly.js';
import { projectFile } from '../repo/paths.js';
import { codeBlocks, readPage } from './markdown.js';

/** Unique to this process, since two test runs may share a clone. */
const DIRECTORY = projectFile(`dist-test/readme-types-${process.pid}`);

const OPTIONS: ts.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  moduleResolution: ts.ModuleResolutionKind.NodeNext,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  types: ['node'],
  paths: {
    holdfast: [projectFile('src/client/index.ts')],
    'holdfast/guards': [projectFile('src/guards/index.ts')],
  },
  strict: true,
  noUncheckedIndexedAccess: true,
  noEmit: true,
  skipLibCheck: true,
};

const SOURCES = {
  'guarded.mts': codeBlocks(readPage('README.md')).find(({ language }) => language === 'ts')?.text,
  'wrong.mts': "import { connect } from 'holdfast';\nawait connect({ endpoints: 7401 });\n",
};

mkdirSync(DIRECTORY, { recursive: true });
t.teardown(() => rmSync(DIRECTORY, { recursive: true, force: true }));
for (const [name, text] of Object.entries(SOURCES))
  writeFileSync(path.join(DIRECTORY, name), text ?? '');

/** One program for both files, so that the client and the libraries are parsed once. */
const program = ts.createProgram(
  Object.keys(SOURCES).map((name) => path.join(DIRECTORY, name)),
  OPTIONS,
);

/** The errors of a strict compiler for a program that imports the client by the package's name. */
function diagnose(name: keyof typeof SOURCES): string[] {
  const parsed = program.getSourceFile(path.join(DIRECTORY, name));
  const found: ts.Diagnostic[] = [...program.getSyntacticDiagnostics(parsed)];
  found.push(...program.getSemanticDiagnostics(parsed));
  return found.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'));
}

t.test('the README’s example is TypeScript under strict', async (t) => {
  t.ok(SOURCES['guarded.mts'], 'there is an example');
  t.same(diagnose('guarded.mts'), []);
});

t.test('a wrong example would be seen', async (t) => {
  matchExactly(t, diagnose('wrong.mts'), [/number.*not assignable/]);
});
