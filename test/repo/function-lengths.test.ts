/** Functions in Go, Python and Java have at most 70 lines, as the linter demands of TypeScript. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { filesBelow, projectFile } from './paths.js';

const LINES_MAX = 70;
/** The first line of a function, as each language's formatter lays it out. */
const HEADS: Record<string, RegExp> = {
  '.go': /^func /,
  '.py': /^ *(async )?def /,
  '.java': /^ +(?!.*\b(class|record|new|return|else|throw)\b)[\w<][\w<>[\],.? ]* \w+\(/,
};

const indentOf = (line: string): number => line.search(/\S/);

/** A function ends before the next line that is no deeper, or with its closing brace. */
function longFunctions(file: string, text: string): string[] {
  const head = HEADS[path.extname(file)]!;
  const lines = text.split('\n');
  return lines.flatMap((first, start) => {
    if (!head.test(first) || /[;}]$/.test(first)) return [];
    let end = start;
    for (let at = start + 1; at < lines.length; at += 1) {
      const line = lines[at]!;
      if (line.trim() === '') continue;
      const isInside = indentOf(line) > indentOf(first) || /^ *[)\]]/.test(line);
      if (isInside || line.trim() === '}') end = at;
      if (!isInside) break;
    }
    return end - start < LINES_MAX ? [] : `${file}:${start + 1} has ${end - start + 1} lines`;
  });
}

t.test('no function is too long', async (t) => {
  const files = filesBelow('src/clients').filter((file) => path.extname(file) in HEADS);
  t.ok(files.length > 300);
  const read = (file: string) => fs.readFileSync(projectFile(file), 'utf8');
  t.strictSame(
    files.flatMap((file) => longFunctions(file, read(file))),
    [],
  );
});

t.test('the check counts from the head to the last line', async (t) => {
  const samples = {
    'a.go': ['func a(\n) {\n', '\tb()\n', '}\n\nfunc c() {}\n'],
    'a.py': ['    async def a(\n    ):\n', '        b()\n', '        b()\n\n    c = 1\n'],
    'a.java': ['  static <T> List<T> a(\n      int b) {\n', '    c();\n', '  }\n}\n'],
  };
  for (const [file, [head, line, tail]] of Object.entries(samples)) {
    const check = (count: number) => longFunctions(file, head + line!.repeat(count - 3) + tail);
    t.strictSame([check(70), check(71)], [[], [`${file}:1 has 71 lines`]]);
  }
});
