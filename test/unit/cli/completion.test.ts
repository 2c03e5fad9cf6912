/** What `holdfast __complete` offers for a command line, and the script in a real bash. */
import { spawnSync } from 'node:child_process';
import t from 'tap';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { completionLines } from '../../../src/cli/completion/candidates.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { compiledFile } from '../../repo/paths.js';

/** The kind of the answer, then its words. */
function offered(line: string): string[] {
  const lines = completionLines(COMMANDS, line.split(' ')).trimEnd().split('\n');
  return lines.map((each) => each.split('\t')[0] ?? '');
}

t.test('every command and every flag of the table is offered', async (t) => {
  const lacking = COMMANDS.flatMap(({ path, options }) => {
    const words = path.filter((word, at) => {
      return !offered([...path.slice(0, at), ''].join(' ')).includes(word);
    });
    const flags = offered(`${path.join(' ')} --`);
    return [...words, ...options.filter(({ name }) => !flags.includes(`--${name}`))];
  });
  t.strictSame(lacking, []);
});

t.test('values, paths and positions follow the table', async (t) => {
  const cases: readonly (readonly [string, string])[] = [
    ['sta', 'words status'],
    ['--endpoints h:1 --json member re', 'words remove replace'],
    ['member ls --ht', 'words --http'],
    ['help ba', 'words backup'],
    ['dev --nodes ', 'words 1 3 5'],
    ['dev --http-engine=u', 'words uws'],
    ['serve --log-level w', 'words warn'],
    ['admin ls --timeout 1s wa', 'words waits watches'],
    ['auth role grant ops lock for', 'words force'],
    ['settings set waitMs', 'words waitMsGreatest='],
    ['settings set waitMsGreatest=', 'words'],
    ['quota set lock a --rate ', 'words none'],
    ['completion ', 'words bash zsh fish'],
    ['backup --to ', 'directories'],
    ['restore --from=ba', 'directories'],
    ['--tls-ca ', 'files'],
    ['key generate ', 'files'],
  ];
  for (const [line, wanted] of cases) t.equal(offered(line).join(' '), wanted, line);
});

t.test('nothing is offered after --, in a job, for free text or for a wrong word', async (t) => {
  const lines = ['lock a -- ', 'lock a -- --', 'lock a make --', 'lock a -- ls --tls-ca ', 'get '];
  for (const line of [...lines, 'nosuch ', 'completion bash ', 'admin enable --reason --']) {
    t.strictSame(offered(line), ['words'], line);
  }
});

t.test('an unknown shell is refused', async (t) => {
  const { status, err } = await runInProcess(['completion', 'constructor']);
  t.equal(status, 64);
  t.match(err, /give one of bash, zsh, fish, not 'constructor'/);
});

const skip = spawnSync('bash', ['-c', 'true']).status === 0 ? false : 'bash is not installed';

t.test('the script completes in bash, which splits words at : and =', { skip }, async (t) => {
  const script = `set -u
    holdfast() { "$NODE" "$PROGRAM" "$@"; }
    compopt() { echo "compopt $*"; }
    source <(holdfast completion bash)
    try() {
      COMP_LINE=$1; COMP_POINT=\${#1}; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
      _holdfast; echo "[\${COMPREPLY[*]-}]"
    }
    try 'holdfast --endpoints h:1  admin ls se' holdfast --endpoints h : 1 admin ls se
    try 'holdfast dev --nodes=' holdfast dev --nodes =
    try 'holdfast backup --to ' holdfast backup --to ''
    try 'holdfast lock a -- ' holdfast lock a -- ''`;
  const env = { ...process.env, NODE: process.execPath, PROGRAM: compiledFile('src/cli/main.ts') };
  const { stdout, stderr } = spawnSync('bash', ['-c', script], { env, encoding: 'utf8' });
  t.equal(stderr, '');
  t.equal(stdout, '[sessions]\n[1 3 5]\ncompopt -o dirnames\n[]\n[]\n');
});
