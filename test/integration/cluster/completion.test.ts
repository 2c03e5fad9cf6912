/** Presses Tab in bash, zsh and fish at a real terminal, and looks at the words that then run. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { compiledFile, projectFile } from '../../repo/paths.js';
import { findProgram } from './programs.js';

/** What is typed after `holdfast`, and the arguments that it must become. */
const CASES: readonly (readonly [string, string])[] = [
  ['stat\t', 'status'],
  ['--endpoints h:1 memb\tprom\t6 --reas\tx', '--endpoints|h:1|member|promote|6|--reason|x'],
  ['dev --http-engine=u\t', 'dev|--http-engine=uws'],
  ['settings set waitMs\t1s', 'settings|set|waitMsGreatest=1s'],
  ['backup --to mo\tx', 'backup|--to|monday backups/x'],
  ['restore --from=mo\tx', 'restore|--from=monday backups/x'],
  ['status --tls-ca mon.\t', 'status|--tls-ca|mon.pem'],
  ['lock a -- mon.\t --tt\t', 'lock|a|--|mon.|--tt'],
];

/** Stands in for `holdfast` on the PATH: it completes, and records any other command line. */
const RECORDER = `#!/bin/sh
case $1 in __complete | completion) exec "$NODE" "$PROGRAM" "$@" ;; esac
IFS='|'; echo "$*" >> "$HOME/ran"; echo DONE
`;

const SHELLS: Readonly<Record<string, { rc: string; text: string; flags: string[] }>> = {
  bash: {
    rc: '.bashrc',
    text: 'PS1="READY> "; source <(holdfast completion bash)',
    flags: ['--noprofile', '-i'],
  },
  zsh: {
    rc: '.zshrc',
    text: 'PS1="READY> "; autoload -U compinit; compinit -u -D; source <(holdfast completion zsh)',
    flags: ['--no-global-rcs', '-i'],
  },
  fish: {
    rc: '.config/fish/config.fish',
    text: `function fish_prompt; echo "READY> "; end
      set -g fish_autosuggestion_enabled 0; holdfast completion fish | source`,
    flags: ['-i'],
  },
};

for (const [shell, { rc, text, flags }] of Object.entries(SHELLS)) {
  t.test(`${shell} completes commands, flags, values and paths`, async (t) => {
    const home = t.testdir({ bin: {}, work: { 'monday backups': {}, 'mon.pem': '' } });
    fs.writeFileSync(path.join(home, 'bin/holdfast'), RECORDER, { mode: 0o755 });
    // Without this directory fish would start to read every manual page in the background.
    fs.mkdirSync(path.join(home, '.local/share/fish/generated_completions'), { recursive: true });
    fs.mkdirSync(path.dirname(path.join(home, rc)), { recursive: true });
    fs.writeFileSync(path.join(home, rc), `${text}\n`);
    const env = {
      HOME: home,
      PATH: `${home}/bin:/usr/bin:/bin`,
      TERM: 'xterm',
      LANG: 'C.UTF-8',
      NODE: process.execPath,
      PROGRAM: compiledFile('src/cli/main.ts'),
    };
    const lines = [...CASES.map(([typed]) => `holdfast ${typed}\r`), 'exit\r'];
    const script = projectFile('test/cluster/python/type_lines.py');
    const words = [script, JSON.stringify(lines), findProgram(shell, shell), ...flags];
    const options = { env, cwd: path.join(home, 'work') };
    await promisify(execFile)(findProgram('python3', 'python3'), words, options);
    t.strictSame(
      fs.readFileSync(path.join(home, 'ran'), 'utf8').trimEnd().split('\n'),
      CASES.map(([, ran]) => ran),
    );
  });
}
