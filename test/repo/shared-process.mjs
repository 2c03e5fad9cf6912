/**
 * Runs the tests of one directory that start no nodes in one process, one file after another.
 *
 * Loading and compiling tap and the product takes longer than most of them do. A file that changes
 * or measures its process, or configures the root test, still gets a process of its own.
 */

import fs from 'node:fs';
import path from 'node:path';
import { root } from '../../src/tools/project.mjs';

const SHARING_SUITES = /^test\/(unit|paper|model|sim)\//;
/** At full size, the files of `model` and `sim` take so long that sharing saves nothing. */
const SHARING_SUITES_FULL = /^test\/(unit|paper)\//;
const USES_PROCESS = /\bprocess\.|globalThis|prototype|syncBuiltin|opentelemetry|node:(v8|insp)/;
const USES_ROOT_TEST = /^t\.(?!test\(|setTimeout\(0\))|^(const|let|await) .*[( ]t[.,) ]/m;

/** Splits test files into lists that each run in one process. */
export function groupFiles(files, isFull) {
  const suites = isFull ? SHARING_SUITES_FULL : SHARING_SUITES;
  const groups = new Map();
  for (const file of files) {
    const text = fs.readFileSync(path.join(root, file), 'utf8');
    const isAlone = USES_PROCESS.test(text) || USES_ROOT_TEST.test(text);
    const key = !isAlone && suites.test(file) ? path.dirname(file) : file;
    groups.set(key, [...(groups.get(key) ?? []), file]);
  }
  return [...groups.values()];
}

/** The program that runs these compiled files of one directory. Paths are relative to the root. */
export function programFor(files) {
  if (files.length === 1) return files[0];
  const program = files[0].replace(/\.m?js$/, `.and-${files.length - 1}-more.mjs`);
  const names = JSON.stringify(files.map((file) => `./${path.basename(file)}`));
  // tap runs subtests in order, so the added one starts when those of the file have ended.
  const text = `import t from 'tap';
    for (const name of ${names}) {
      const before = t.assertTotals.total;
      await import(name);
      await t.test(name, async (last) => last.ok(t.assertTotals.total > before, 'has assertions'));
    }`;
  // A repeat of the same files may be reading the program.
  fs.writeFileSync(path.join(root, `${program}.${process.pid}`), text);
  fs.renameSync(path.join(root, `${program}.${process.pid}`), path.join(root, program));
  return program;
}
