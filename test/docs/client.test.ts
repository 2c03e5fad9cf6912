import { readdirSync } from 'node:fs';
import t from 'tap';
import ts from 'typescript';
import { connectWith } from '../../src/client/connect.js';
import { isHoldfastError } from '../../src/client/errors.js';
import { ACQUIRE_OPTIONS } from '../../src/client/options.js';
import { projectFile } from '../repo/paths.js';
import { FakeClock } from '../unit/client/fake-clock.js';
import { FakeCluster } from '../unit/client/fake-cluster.js';
import { advanced } from '../unit/client/fixture.js';
import { readPage } from './markdown.js';

const PAGE = readPage('docs/guide/client.md');
const EXAMPLES = [...PAGE.matchAll(/^```ts\n(.*?)^```$/gms)].map((match) => match[1] ?? '');

/** Runs an example as written, against a fake cluster; returns what it printed. */
async function run(source: string): Promise<{ printed: string[]; live: number; timers: number }> {
  const clock = new FakeClock();
  const cluster = new FakeCluster(clock);
  const printed: string[] = [];
  const world = {
    connect: (options: { endpoints: readonly string[] }) => {
      t.ok(options.endpoints.length > 0);
      return connectWith(
        { ...options, endpoints: cluster.endpoints },
        { clock, dial: cluster.network.dial },
      );
    },
    isHoldfastError,
    console: { log: (...words: unknown[]) => printed.push(words.join(' ')) },
  };
  const body = source.replace(/^import .*;$/gm, '');
  const { outputText } = ts.transpileModule(`async function example() {${body}}`, {
    compilerOptions: { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext },
  });
  const names = Object.keys(world);
  const program = new Function(...names, `${outputText}; return example();`);
  const running: unknown = program(...Object.values(world));
  if (!(running instanceof Promise)) throw new Error('the example is not asynchronous');
  await advanced(clock, running);
  return { printed, live: cluster.live.length, timers: clock.timers };
}

t.test('every example of docs/guide/client.md runs and leaves nothing behind', async (t) => {
  t.ok(EXAMPLES.length > 0);
  const wanted = [/written under token \d+/, /\d+ held \d+/, /free 0/];
  for (const [index, source] of EXAMPLES.entries()) {
    const { printed, live, timers } = await run(source);
    t.match(printed.join('\n'), wanted[index] ?? /^/);
    t.equal(live, 0);
    t.equal(timers, 0);
  }
});

const PUBLIC_TYPES = [
  ...['Client', 'Namespace', 'Credentials', 'Lease', 'LeaseSet', 'Session'],
  ...['Admin', 'Auth', 'Quotas', 'Policies', 'ClusterSettings'],
];

/** The members of a file's classes and options, without those that begin with `#`. */
function publicMembers(file: string): { name: string; hasComment: boolean }[] {
  const source = ts.createSourceFile(file, readPage(file), ts.ScriptTarget.ES2022, true);
  const types = [
    ...source.statements.filter(ts.isClassDeclaration),
    ...source.statements
      .filter(ts.isInterfaceDeclaration)
      .filter(({ name }) => /Options$|^Credentials$/.test(name.text)),
  ];
  return types.flatMap(({ name: type, members }) =>
    [...members]
      .filter(({ name }) => name !== undefined && ts.isIdentifier(name))
      .map((member) => ({
        name: `${type?.text}.${member.name?.getText()}`,
        hasComment: ts.getJSDocCommentsAndTags(member).length > 0,
      })),
  );
}

t.test('every option and call of the client has a doc comment', async (t) => {
  const files = readdirSync(projectFile('src/client'), { recursive: true, encoding: 'utf8' });
  const exported = new Set(readPage('src/client/index.ts').match(/\w+/g));
  const members = files
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => publicMembers(`src/client/${file}`));
  const documented = new Set(members.filter((each) => each.hasComment).map(({ name }) => name));
  const wanted = members
    .map(({ name }) => name)
    .filter((name) => {
      const [type = ''] = name.split('.');
      return type.endsWith('Options') ? exported.has(type) : PUBLIC_TYPES.includes(type);
    });
  for (const option of ACQUIRE_OPTIONS) t.ok(wanted.includes(`AcquireOptions.${option}`), option);
  t.strictSame(
    wanted.filter((name) => !documented.has(name)),
    [],
  );
});
