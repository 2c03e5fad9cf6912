import t from 'tap';
import { COMMANDS } from '../../src/cli/commands/table.js';
import { JSON_OPTION } from '../../src/ops/terminal/command.js';
import { codeBlocks, codeSpans, pages, readPage } from './markdown.js';

const README = readPage('README.md');
/** Commands that are built into npm. */
const NPM_OWN = new Set([
  'login',
  'publish',
  'install',
  'ci',
  'audit',
  'exec',
  'run',
  'pack',
  'version',
  'update',
]);

const packageFile = JSON.parse(readPage('package.json')) as {
  readonly name: string;
  readonly scripts: Readonly<Record<string, string>>;
  readonly engines: { readonly node: string };
};

/** Every line of code that a page shows, whether in a block or in a sentence. */
function shownCode(page: string): string[] {
  const text = readPage(page);
  const blocks = codeBlocks(text).filter(({ language }) => language === '' || language === 'sh');
  return [...blocks.flatMap((block) => block.text.split('\n')), ...codeSpans(text)];
}

t.test('every npm script that a page names exists', async (t) => {
  let named = 0;
  for (const page of pages()) {
    for (const line of shownCode(page)) {
      const match = /^npm (?:run )?([\w:-]+)/.exec(line);
      const script = match?.[1];
      if (script === undefined || (NPM_OWN.has(script) && !line.startsWith('npm run '))) continue;
      named += 1;
      t.ok(packageFile.scripts[script] !== undefined, `${page}: ${line}`);
    }
  }
  t.ok(named >= 4, `${named} scripts`);
});

/** The command with the longest path that `words` begin with. */
function commandOf(words: readonly string[]): (typeof COMMANDS)[number] | undefined {
  const sorted = [...COMMANDS].sort((left, right) => right.path.length - left.path.length);
  return sorted.find(({ path }) => path.every((word, at) => words[at] === word));
}

t.test('every holdfast command and option that a page shows exists', async (t) => {
  let shown = 0;
  for (const page of pages()) {
    for (const line of shownCode(page)) {
      const match = /^(?:npx )?holdfast ([a-z].*)$/.exec(line);
      if (match === null) continue;
      const words = (match[1] ?? '').split(/\s+/);
      const command = commandOf(words);
      shown += 1;
      t.ok(command !== undefined, `${page}: ${line}`);
      const end = words.indexOf('--');
      const own = words.slice(0, end < 0 ? words.length : end);
      const names = [...(command?.options ?? []), JSON_OPTION].map(({ name }) => `--${name}`);
      for (const word of own.filter((candidate) => candidate.startsWith('--'))) {
        t.ok([...names, '--help'].includes(word), `${page}: ${line}: ${word}`);
      }
    }
  }
  t.ok(shown > 10, `${shown} lines`);
});

t.test('the README names the version of Node that package.json asks for', async (t) => {
  const versions = packageFile.engines.node.match(/\d+\.\d+/g) ?? [];
  t.ok(versions.length > 0 && versions.every((version) => README.includes(version)), `${versions}`);
});

t.test('the example imports the package by the name that it has', async (t) => {
  const examples = codeBlocks(README).filter(({ language }) => language === 'ts');
  t.match(examples[0]?.text, `from '${packageFile.name}'`);
});
