/**
 * Runs a server process for the guard tests in a scratch directory. If the server is not installed,
 * the test fails and names the package; it is not skipped.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';

/** What stands before a command to run it as another user, and that user's ids. */
export interface RunAs {
  readonly uid: number;
  readonly gid: number;
}

export class Daemon {
  private child: ChildProcess | null = null;
  private readonly outputFile: string;

  constructor(
    readonly name: string,
    directory: string,
  ) {
    this.outputFile = path.join(directory, `${name}.log`);
  }

  start(command: string, words: readonly string[], runAs?: RunAs): void {
    const output = openSync(this.outputFile, 'a');
    const child = spawn(command, words, {
      stdio: ['ignore', output, output],
      cwd: path.dirname(this.outputFile),
      ...runAs,
    });
    closeSync(output);
    child.once('error', () => {
      this.child = null;
    });
    child.once('exit', () => {
      this.child = null;
    });
    this.child = child;
  }

  /** Throws with the server's last words when it has ended. For use in waitFor. */
  checkAlive(): void {
    if (this.child === null) throw new Error(`${this.name} ended: ${this.output.slice(-2_000)}`);
  }

  get output(): string {
    return existsSync(this.outputFile) ? readFileSync(this.outputFile, 'utf8') : '';
  }

  async end(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const { child } = this;
    if (child === null) return;
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill(signal);
    await gone;
  }
}

/** Runs a short command to its end. Rejects with its output when it fails. */
export async function runTool(
  command: string,
  words: readonly string[],
  runAs?: RunAs,
): Promise<string> {
  const options = { encoding: 'utf8', timeout: 60_000, ...runAs } as const;
  return (await promisify(execFile)(command, words, options)).stdout;
}
