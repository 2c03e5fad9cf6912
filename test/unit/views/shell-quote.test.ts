import { execFileSync, spawnSync } from 'node:child_process';
import t from 'tap';
import { releasedLines } from '../../../src/cli/commands/admin.js';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { Program } from '../../../src/cli/program.js';
import { enableCommand } from '../../../src/views/explain/attribution.js';
import { holdfastCommand, printable, shellWord } from '../../../src/views/shell-quote.js';
import { fc } from '../../repo/fast-check.js';

const NAMES = [
  "job'; echo RAN-$((6*7)); : 'x",
  'p/$(echo X)`echo Y`"!!',
  "back\\'slash\\",
  '--any',
  '--json',
  '-',
  '~ * #',
  'two  spaces\u00a0%s',
  "-\u202e'; echo RAN; '",
  'line\nbreak\u001b[2J\u009b\u2028é',
];

/** The arguments that `holdfast` gets when a shell runs `command`. */
function argumentsOf(command: string, shell = '/bin/sh'): string[] {
  const script = `holdfast() { printf '%s\\0' "$@"; }; ${command}`;
  return execFileSync(shell, ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1);
}

/** The operand, or else the prefix, that the real parser reads from a pasted command. */
async function nameIn(command: string): Promise<string | undefined> {
  let name: string | undefined;
  const recorders = COMMANDS.map((spec): typeof spec => ({
    ...spec,
    run: async (input) => {
      name = input.args[0] ?? input.text('prefix');
      return 0;
    },
  }));
  const sink = { write: () => undefined };
  const host = { standardOutput: sink, standardError: sink, version: '0' };
  await new Program(recorders, host).run(argumentsOf(command));
  return name;
}

t.test('a shell reads every quoted word back unchanged', async (t) => {
  const random = fc.sample(fc.string({ unit: 'binary' }), 200);
  const ascii = fc.sample(fc.string({ unit: 'binary-ascii' }), 200);
  const words = ['', ...NAMES, ...random, ...ascii].map((word) => word.replaceAll('\0', ''));
  const command = (some: readonly string[]): string => `holdfast ${some.map(shellWord).join(' ')}`;
  t.equal(printable(command(words)), command(words), 'it is one line of printable text');
  const portable = words.filter((word) => !word.endsWith('\n'));
  t.strictSame(argumentsOf(command(portable)), portable);
  const skip = spawnSync('bash', ['--version']).error !== undefined && 'bash is not installed';
  await t.test('bash also reads a final newline', { skip }, async (t) => {
    t.strictSame(argumentsOf(command([...words, 'end\n\n']), 'bash'), [...words, 'end\n\n']);
  });
});

t.test('commands shown for pasting name the same lock after shell and parser', async (t) => {
  const forced = {
    barrierToken: 43,
    token: 41,
    sinceMs: 0,
    deadlineMs: 0,
    principal: 1,
    metadata: null,
    clusterTimeMs: 0,
  };
  const enabling = (name: string, isPrefix: boolean): string =>
    /\((holdfast admin enable .*)\)$/.exec(enableCommand({ name, is_prefix: isPrefix }))?.[1] ?? '';
  for (const name of NAMES) {
    const commands = [
      holdfastCommand('admin force-release', name, { token: 41, reason: 'it hangs' }),
      releasedLines(name, forced).at(-1) ?? '',
      enabling(name, false),
      enabling(name, true),
    ];
    for (const command of commands) t.equal(await nameIn(command), name, printable(command));
  }
});
