/**
 * Runs the same scripts under flock(1) and `holdfast lock`, and expects the same output of both.
 *
 * In a script, `locked NAME COMMAND…` is one or the other. Scripts wait for files and for output,
 * never for a time.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { signalProcess } from '../../../src/cli/watchdog/job-processes.js';
import { listWithPs, readProcess } from '../../../src/cli/watchdog/process-table.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { programWithWatchdogOn } from '../../cluster/harness/patched-clocks.js';
import { isAlive, stateOf } from '../../cluster/harness/process-state.js';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { findProgram } from './programs.js';

const cluster = await Cluster.start({ test: t, nodes: 1 });
const clock = new TestClock(true);
const HOLDFAST = `"${process.execPath}" "${programWithWatchdogOn(t, clock)}"`;
const WRAPPERS = {
  flock: `exec ${findProgram('flock', 'util-linux')} "$@"`,
  holdfast: `exec ${HOLDFAST} lock --wait 5m --ttl 5m $LOCK_FLAGS "$@"`,
};
type Tool = keyof typeof WRAPPERS;
const TOOLS = Object.keys(WRAPPERS) as Tool[];

/** A bash with `locked` and `await FILE` on its PATH, with or without a terminal. */
class Shell {
  text = '';
  readonly directory: string;
  readonly closed: Promise<unknown>;
  readonly type: (keys: string) => void;
  private seen = 0;

  constructor(test: Test, tool: Tool, script: string | 'terminal') {
    this.directory = path.join(test.testdirName, tool);
    mkdirSync(this.directory, { recursive: true });
    const programs = {
      locked: WRAPPERS[tool],
      holdfast: `exec ${HOLDFAST} "$@"`,
      await: 'until [ -e "$1" ]; do sleep 0.05; done',
    };
    for (const [name, line] of Object.entries(programs)) {
      writeFileSync(path.join(this.directory, name), `#!/bin/bash\n${line}\n`, { mode: 0o755 });
    }
    const env = {
      PATH: `${this.directory}:/usr/bin:/bin`,
      HOLDFAST_ENDPOINTS: cluster.endpointList,
      TERM: 'dumb',
    };
    const [file, ...words] =
      script === 'terminal'
        ? [findProgram('script', 'bsdutils'), '-qfc', 'exec bash --norc --noediting', '/dev/null']
        : ['bash', '--norc', '-c', script];
    const child = spawn(file, words, { cwd: this.directory, env, detached: true });
    child.stderr.resume();
    child.stdout.on('data', (bytes: Buffer) => {
      this.text += bytes.toString('latin1');
    });
    this.closed = once(child, 'close');
    this.type = (keys) => child.stdin.write(keys);
    test.teardown(() => signalProcess(-child.pid!, 'SIGKILL'));
  }

  /** Waits for output that comes after the previous match, and returns the first group. */
  async expect(pattern: RegExp): Promise<string> {
    const match = await waitFor(`${pattern}`, () => pattern.exec(this.text.slice(this.seen))).catch(
      (cause: unknown) => Promise.reject(new Error(`the shell showed: ${this.text}`, { cause })),
    );
    this.seen += match.index + match[0].length;
    return match[1] ?? '';
  }

  pidIn(file: string): Promise<number> {
    const read = (): string => readFileSync(path.join(this.directory, file), 'utf8');
    return waitFor(`a process id in ${file}`, () => Number(read()) || null);
  }
}

const ALL_BYTES = Array.from({ length: 255 }, (_, at) => `\\${(at + 1).toString(8)}`).join('');
const OWN = 'HOLDFAST_(LOCK|LOCKS|MODE|PERMITS|FENCING|TOKEN|LEASE_ID)';
const WITHOUT_OWN = `grep -Eavz '^(${OWN}|SHLVL|_)='`;

/** The rule, a bash script, and its standard output. */
const SCRIPTS: readonly (readonly [string, string, string])[] = [
  [
    'options after the first word belong to the job',
    `locked a printf '[%s]' --version --json -- --ttl '' 'a b'`,
    '[--version][--json][--][--ttl][][a b]',
  ],
  [
    'arguments and variables keep every byte',
    `bytes=$(printf '${ALL_BYTES}'); f() { :; }; export -f f; export V="$bytes" a_b=é
     long=$(for i in $(seq 300); do printf %s "$bytes"; done)
     cmp <(locked a printf '%s\\0' "$bytes" "$long" $'\\xe9\\n') \
         <(printf '%s\\0' "$bytes" "$long" $'\\xe9\\n') && echo arguments
     cmp <(env $'odd.\\xe9=1' locked a env -0 | ${WITHOUT_OWN} | sort -z) \
         <(env $'odd.\\xe9=1' env -0 | ${WITHOUT_OWN} | sort -z) && echo variables`,
    'arguments\nvariables\n',
  ],
  // flock leaves its lock file open, and some builds of Node leak /dev/urandom to every child.
  [
    'open descriptors are inherited, and no others',
    `echo three >file
     open() { "$@" sh -c 'ls -l /proc/$$/fd' 5<file |
       awk '$9 > 2 && !/\\/(a|urandom)$/ { print $9, $11 }'; }
     open locked a >with; open env >without; diff with without && echo same
     locked a bash -c 'cat <&3; echo nine >&9; cat "$0" - <&40' <(echo substituted) \
       3<file 9>&1 40< <(echo forty)`,
    'same\nthree\nnine\nsubstituted\nforty\n',
  ],
  [
    'the jobserver of make is inherited',
    `printf 'top:\\n\\t+@locked a sh -c "$(MAKE) -s x y 2>&1"\\n' >Makefile
     printf 'x:\\n\\t@touch 1; timeout 60 await 2\\n' >>Makefile
     printf 'y:\\n\\t@touch 2; await 1\\n' >>Makefile; make -s -j2; echo $?`,
    '0\n',
  ],
  [
    'pipes stay blocking, also while another job waits for its lock',
    `{ locked a sh -c 'touch up; await go; grep flags /proc/$$/fdinfo/2' &
       await up; locked b touch go; wait; } 2>&1 | sed -n 's/^flags:.0*//p'`,
    '1\n',
  ],
  [
    'exit codes and deaths by a signal are passed on',
    `for job in 'exit 7' 'kill -KILL $$' 'kill -INT $$'; do locked a sh -c "$job"; echo $?; done`,
    '7\n137\n130\n',
  ],
  [
    'a closed or full output is the affair of the job',
    `locked a yes | head -1; echo \${PIPESTATUS[0]}
     locked a sh -c 'echo x' >/dev/full 2>/dev/full; echo $?`,
    'y\n141\n1\n',
  ],
  [
    'a filter of the output keeps all its lines',
    `locked a bash -c 'exec > >(while read -r n; do /bin/echo $n; done); seq 200' | wc -l`,
    '200\n',
  ],
  [
    'under nohup the job survives a hang-up',
    `LOCK_FLAGS=--ignore-hup nohup locked a sh -c 'touch up; await go; kill -HUP $$; echo done' &
     await up; kill -HUP $!; touch go; wait $!; echo $?`,
    'done\n0\n',
  ],
];

for (const [rule, script, wanted] of SCRIPTS) {
  t.test(rule, async (t) => {
    t.testdir({});
    for (const tool of TOOLS) {
      const shell = new Shell(t, tool, script);
      await shell.closed;
      t.equal(shell.text, wanted, tool);
    }
  });
}

/** The rule, a dialogue with an interactive bash, and what it returns. */
const DIALOGUES: readonly (readonly [string, (shell: Shell) => Promise<string>, string])[] = [
  [
    'the job reads /dev/tty, and its terminal modes stay',
    async (shell) => {
      const job = 'echo $$ >pid; read x </dev/tty; stty -echo </dev/tty; echo "<$x>"';
      shell.type(`locked a sh -c '${job}' </dev/null; stty -a\n`);
      await shell.pidIn('pid');
      shell.type('typed\n');
      return `${await shell.expect(/<(\w+)>/)} ${await shell.expect(/ (-?echo) /)}`;
    },
    'typed -echo',
  ],
  [
    'Ctrl-Z, bg and fg stop and continue the job',
    async (shell) => {
      shell.type(`set -b; locked a sh -c 'echo $$ >pid; read x; echo "<$x>"; exit 4'\n`);
      const pid = await shell.pidIn('pid');
      shell.type('\x1a');
      await shell.expect(/Stopped/);
      await waitFor('the job to stop', () => stateOf(pid) === 'T');
      shell.type('bg\n');
      // In the background it reads the terminal, which stops it again.
      await shell.expect(/Stopped/);
      shell.type('fg; echo "status $?"\ntyped\n');
      return `${await shell.expect(/<(\w+)>/)} ${await shell.expect(/status (\d+)/)}`;
    },
    'typed 4',
  ],
  [
    'Ctrl-C stops a loop in a script',
    async (shell) => {
      const job = `sh -c 'echo $$ >pid; exec sleep 600'`;
      writeFileSync(path.join(shell.directory, 'loop'), `for i in 1 2; do locked a ${job}; done`);
      shell.type('bash loop\n');
      await shell.pidIn('pid');
      shell.type('\x03');
      await shell.expect(/\^C/);
      shell.type('echo "status $?"\n');
      return shell.expect(/status (\d+)/);
    },
    '130',
  ],
  [
    'Ctrl-C reaches the job once, also through two locks',
    async (shell) => {
      const job = `trap 'echo INT >>got' INT; trap 'echo "<$(echo $(cat got))>"; exit' WINCH
        echo $$ >pid; while :; do sleep 0.05; done`;
      writeFileSync(path.join(shell.directory, 'job'), job);
      shell.type('locked a locked b sh job\n');
      const pid = await shell.pidIn('pid');
      shell.type('\x03');
      await waitFor('the trap', () => readFileSync(path.join(shell.directory, 'got')));
      // Signals are forwarded in order, so this one comes after any second SIGINT.
      const watchdog = readProcess(readProcess(pid)?.parent ?? 0);
      process.kill(watchdog?.name.startsWith('lock-') ? watchdog.parent : pid, 'SIGWINCH');
      return shell.expect(/<([A-Z ]+)>/);
    },
    'INT',
  ],
];

for (const [rule, dialogue, wanted] of DIALOGUES) {
  t.test(rule, async (t) => {
    t.testdir({});
    for (const tool of TOOLS) t.equal(await dialogue(new Shell(t, tool, 'terminal')), wanted, tool);
  });
}

t.test('unlike under flock', async (t) => {
  const outputOf = async (test: Test, script: string): Promise<string> => {
    test.testdir({});
    const shell = new Shell(test, 'holdfast', script);
    await shell.closed;
    return shell.text;
  };

  await t.test('SIGUSR1, SIGUSR2 and SIGALRM are forwarded and do nothing else', async (t) => {
    const script = `locked a sh -c 'for s in USR1 USR2 ALRM; do trap "touch $s" $s; done
        touch up; until [ -e go ]; do sleep 0.05 || true; done' 2>err &
      await up; for s in USR1 USR2 ALRM; do kill -$s $!; await $s; done; touch go; wait $!
      echo $?; grep -ci debugger err`;
    t.equal(await outputOf(t, script), '0\n0\n');
  });

  await t.test('messages that cannot be written are dropped; a lost result fails', async (t) => {
    const script = `locked a sh -c 'touch up; await go' & await up
      locked a touch done 2>&1 | { head -1 >/dev/null; exec <&-; touch go; }
      echo \${PIPESTATUS[0]} $(ls done)
      locked a /no/such/file 2>/dev/full; echo $?
      holdfast get a 2>&1 >/dev/full | cut -d: -f2,3; echo \${PIPESTATUS[0]}`;
    t.equal(await outputOf(t, script), '0 done\n127\n SYSTEM: ENOSPC\n1\n');
  });

  await t.test('a lock name that is not UTF-8 is refused', async (t) => {
    t.equal(await outputOf(t, `locked $'caf\\xe9' echo ran; echo $?`), '64\n');
  });

  for (const signal of ['KILL', 'STOP']) {
    await t.test(`at a terminal, SIG${signal} to the group ends all of the job`, async (t) => {
      t.testdir({});
      const shell = new Shell(t, 'holdfast', 'terminal');
      // timeout(1) moves to a process group of its own.
      shell.type(`locked ${signal} timeout 600 sh -c 'echo $$ >pid; exec sleep 600' &\n`);
      const pid = await shell.pidIn('pid');
      shell.type(`kill -${signal} %1; wait %1; echo "waited $?"\n`);
      await shell.expect(/waited \d/);
      if (signal === 'STOP') await clock.pass(300_000);
      await t.resolves(waitFor('the job to end', () => !isAlive(pid)));
      shell.type('kill -KILL %1; echo "status $?"\n');
      await shell.expect(/status \d/);
    });
  }
});

t.test('ps, which is used where /proc is missing, gives the same parent and group', async (t) => {
  const { pid, parent, group } = readProcess(process.pid)!;
  matchExactly(
    t,
    listWithPs().find((row) => row.pid === pid),
    { parent, group },
  );
});
