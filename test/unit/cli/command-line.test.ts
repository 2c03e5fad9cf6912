import { existsSync } from 'node:fs';
import t from 'tap';
import { arrangeArguments } from '../../../src/cli/command-line.js';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { GROUP_SUMMARIES, HELP_GROUPS } from '../../../src/cli/help-groups.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';

function arranged(line: string): string {
  return arrangeArguments(COMMANDS, line.split(' ')).args.join(' ');
}

t.test('no option is read after the first word of the command to run', async (t) => {
  const cases: readonly (readonly [string, string])[] = [
    ['lock a echo x --timeout 5s --json', 'lock a -- echo x --timeout 5s --json'],
    ['lock a node --version', 'lock a -- node --version'],
    ['lock --ttl 5s a --wait=1s --json ls -l', 'lock --ttl 5s a --wait=1s --json -- ls -l'],
    ['lock a --ignore-hup git diff -- file', 'lock a --ignore-hup -- git diff -- file'],
    ['lock a -- ls -- -l', 'lock a -- ls -- -l'],
    ['lock -- -name ls -l', 'lock -- -name ls -l'],
    ['lock -- -name -- ls -l', 'lock -- -name ls -l'],
    ['lock lock lock', 'lock lock -- lock'],
  ];
  for (const [given, wanted] of cases) t.equal(arranged(given), wanted);
});

t.test('a name or value that an empty variable has left out is refused', async (t) => {
  // The wrong endpoint ends each command before it connects.
  const run = (line: string) => runInProcess(['--endpoints', 'no-port', ...line.split(' ')]);
  const refused = {
    'lock -- sh job': 'NAME',
    'lock -- nice -- job': 'NAME',
    'lock --wait 0s -- env job -- file': 'NAME',
    'lock --and b -- sh job': 'NAME',
    'lock --owner a -- sh job': 'NAME',
    'lock  -- sh job': 'NAME',
    'lock a --and -- sh job': '--and',
    'lock a --and --shared -- sh job': '--and',
    'lock --owner -- sh job': '--owner',
  };
  for (const [line, what] of Object.entries(refused)) {
    const { status, err } = await run(line);
    t.equal(status, 64, line);
    t.match(err, new RegExp(`^holdfast: USAGE: ${what}: is missing`), line);
  }
  for (const line of ['lock a -- env job', 'lock a job', 'lock -- -a job', 'lock a --and -b job']) {
    t.match((await run(line)).err, /^holdfast: USAGE: --endpoints/, line);
  }
});

t.test('--endpoints, --timeout and --json may come before the command', async (t) => {
  t.equal(arranged('--endpoints h:1 lock a ls'), 'lock --endpoints h:1 a -- ls');
  t.equal(arranged('--timeout=1s admin --json ls waits'), 'admin ls --timeout=1s --json waits');
  t.equal(arranged('--endpoints h:1 audit send --once'), 'audit send --endpoints h:1 --once');
  const { status, err } = await runInProcess(['--endpoints', 'no-port', 'get', 'a']);
  t.equal(status, 64);
  t.match(err, /^holdfast: USAGE: --endpoints: /);
});

t.test('common guesses at a command work, or say what to use', async (t) => {
  t.equal(arranged('member ls --json'), 'member list --json');
  t.equal(arranged('get list'), 'get list', 'a lock may have the name of an alias');
  t.strictSame(await runInProcess(['version']), { status: 0, out: '0\n', err: '' });
  const unlock = await runInProcess(['unlock', 'a']);
  t.equal(unlock.status, 64);
  t.match(unlock.err, /holdfast admin force-release NAME/);
});

t.test('help takes the words of a command, and suggests one for a mistyped word', async (t) => {
  t.match((await runInProcess(['help', 'members', 'ls'])).out, /^Usage: holdfast member list /);
  for (const [line, advice] of [
    ['help lokc', /unknown command 'lokc'.*Did you mean lock\?/],
    ['help session opne', /Did you mean open\?/],
    ['help unlock', /admin force-release/],
  ] as const) {
    const { status, err } = await runInProcess(line.split(' '));
    t.equal(status, 64);
    t.match(err, advice);
  }
});

t.test('every listing is both ls and list', async (t) => {
  const listings = COMMANDS.filter(({ path }) => /^(ls|list)$/.test(path.at(-1) ?? ''));
  t.ok(listings.length > 5);
  for (const { path } of listings) {
    for (const word of ['ls', 'list'])
      t.equal(arranged(path.with(-1, word).join(' ')), path.join(' '));
  }
  t.equal(arranged('members rm 3'), 'member remove 3');
  t.equal(arranged('settings ls'), 'settings get');
  t.equal(arranged('rm a'), 'rm a');
});

t.test('the advice for a guess names a command that exists', async (t) => {
  const guesses = ['release', 'admin unlock', 'acquire', 'health', 'start', 'show', 'locks'];
  for (const guess of [...guesses, 'session ls', 'move-leader', 'user', 'admin grace']) {
    const { status, err } = await runInProcess([...guess.split(' '), 'x']);
    t.equal(status, 64);
    const [, advised = ''] =
      new RegExp(`command '${guess}': .*use holdfast ([a-z -]+)`).exec(err) ?? [];
    t.not(arrangeArguments(COMMANDS, advised.split(' ')).path.length, 0, err);
  }
});

t.test('the help opens with five commands to start with', async (t) => {
  const { out } = await runInProcess(['--help']);
  const [start = ''] = out.split('\n\n');
  t.strictSame(start.match(/(?<=^ {2}holdfast )(admin )?[a-z-]+/gm), [
    ...['dev', 'lock', 'get', 'status', 'admin force-release'],
  ]);
});

t.test('every page that a help names has a path that works from any directory', async (t) => {
  const pages = new Set<string>();
  for (const words of [[], ...COMMANDS.map(({ path }) => path)]) {
    const { out } = await runInProcess([...words, '--help']);
    for (const page of out.match(/[^\s(]+\.md\b/g) ?? []) pages.add(page);
  }
  t.ok(pages.size > 5);
  t.strictSame(
    [...pages].filter((page) => !(page.startsWith('/') && existsSync(page))),
    [],
  );
});

t.test('the help lists every command under one heading of help-groups.ts', async (t) => {
  const names = new Set([...COMMANDS.map(({ path }) => path[0]), 'help']);
  t.strictSame(Object.values(HELP_GROUPS).flat().sort(), [...names].sort());
  const { out } = await runInProcess(['--help']);
  const sections = [...out.matchAll(/^(\w+):\n((?: .*\n)+)/gm)].map(([, heading, body]) => {
    return [heading, body?.match(/(?<=^ {2})[a-z-]+/gm)];
  });
  t.strictSame(sections.slice(1), Object.entries(HELP_GROUPS));
  const paths = new Set(COMMANDS.map(({ path }) => path.join(' ')));
  const groups = COMMANDS.flatMap(({ path }) =>
    path.map((_, at) => path.slice(0, at + 1).join(' ')),
  );
  const unnamed = groups.filter((group) => !paths.has(group) && !GROUP_SUMMARIES[group]);
  t.strictSame(unnamed, [], 'every group has a summary');
});
