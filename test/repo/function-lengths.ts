/**
 * Limits functions to 70 lines, as lint.json does for TypeScript. Neither go vet, ruff, Error Prone
 * nor ShellCheck has such a rule, so a program in function-lengths/ measures each language.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import { filesBelow, projectRoot } from './paths.js';

const LINES_MAX = 70;
const PROGRAMS = 'test/repo/function-lengths';

/** A sample is the start, a line of the body, and the end. Its function begins in line 2. */
const LANGUAGES = {
  go: {
    files: /\.go$/,
    words: ['run', `./${PROGRAMS}/main.go`, '--'],
    sample: ['package a\nfunc a(\n) {\n', '\tb()\n', '}\n'],
  },
  python: {
    files: /\.py$/,
    words: [`${PROGRAMS}/main.py`],
    sample: ['class A:\n  async def a(\n  ):\n', '    b()\n', '    b()\n  c = 1\n'],
  },
  java: {
    files: /\.java$/,
    words: ['-XX:TieredStopAtLevel=1', `${PROGRAMS}/Main.java`],
    sample: ['class A {\n  A(\n      int b) {\n', '    c();\n', '  }\n}\n'],
  },
  shell: {
    files: /\.sh$|^\.ci\/\w+$/,
    words: ['-f', `${PROGRAMS}/main.awk`],
    sample: ['\na() {\n  {\n', '  }\n', '}\n'],
  },
} as const;

/** `program` is the language's go, python3 or java, and awk for the shell. */
export function testFunctionLengths(
  t: Test,
  language: keyof typeof LANGUAGES,
  program: string,
  environment: Record<string, string> = {},
): Promise<unknown> {
  return t.test(`a function has at most ${LINES_MAX} lines`, async (t) => {
    const { files, words, sample } = LANGUAGES[language];
    const sources = ['src', 'loadtest', 'native-bench', 'docs', '.ci']
      .flatMap(filesBelow)
      .filter((file) => files.test(file));
    const directory = t.testdir();
    const planted = [LINES_MAX, LINES_MAX + 1].map((lines) => {
      const file = path.join(directory, `${lines}${path.extname(sources.at(0)!)}`);
      writeFileSync(file, sample[0] + sample[1].repeat(lines - 3) + sample[2]);
      return file;
    });
    const options = { cwd: projectRoot, env: { ...process.env, ...environment } };
    const measured = String(execFileSync(program, [...words, ...sources, ...planted], options));
    const tooLong = measured.split('\n').filter((line) => +line.split(' ').at(-1)! > LINES_MAX);
    t.strictSame(tooLong, [`${planted[1]}:2 ${LINES_MAX + 1}`], 'only the planted one has more');
  });
}
