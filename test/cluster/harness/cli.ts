/**
 * Runs `holdfast` as a child process and captures its output and exit code. The test that starts a
 * process ends it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { compiledFile } from '../../repo/paths.js';

/** How a run of the CLI ended. */
export interface CliEnd {
  /** Exit status, or the signal's name. */
  readonly status: number | string;
  readonly out: string;
  readonly err: string;
}

/** What a run uses of a tap test. */
export interface CliTest {
  teardown(end: () => void): unknown;
}

/** After the exit, how long to read from pipes that stay open. */
const OPEN_PIPES_MS = 200;

export class Cli {
  out = '';
  err = '';
  readonly child: ChildProcess;
  readonly ended: Promise<CliEnd>;

  /** Starts `holdfast` with these arguments; it is killed at teardown if it still runs. */
  constructor(
    test: CliTest,
    words: readonly string[],
    environment: Readonly<Record<string, string>> = {},
    cwd = process.cwd(),
    program = compiledFile('src/cli/main.ts'),
  ) {
    this.child = spawn(process.execPath, [program, ...words], {
      cwd,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...environment },
    });
    this.child.stdout?.on('data', (text: Buffer) => {
      this.out += text.toString();
    });
    this.child.stderr?.on('data', (text: Buffer) => {
      this.err += text.toString();
    });
    this.ended = new Promise((resolve) => {
      this.child.once('exit', (status, signal) => {
        const end = (): void => {
          clearTimeout(timer);
          resolve({ status: status ?? signal ?? '', out: this.out, err: this.err });
        };
        // Output may still be in the pipes, which a process left behind may also keep open.
        const timer = setTimeout(() => setImmediate(end), OPEN_PIPES_MS);
        this.child.once('close', end);
      });
    });
    test.teardown(() => this.child.kill('SIGKILL'));
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }
}

/** Runs to the end. */
export function runCli(
  test: CliTest,
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<CliEnd> {
  return new Cli(test, words, environment).ended;
}
