/**
 * A process that runs an example. For each account id on its standard input, it calls `debit` and
 * prints `result ID ok`, `result ID stale` or `result ID failed: ERROR`.
 */
import { spawn } from 'node:child_process';
import { stateOf } from '../cluster/harness/process-state.js';
import { Hopeless, waitFor } from '../cluster/harness/wait-for.js';

export const PATIENCE_MS = 120_000;

export class Holder {
  private readonly child;
  private readonly closed: Promise<unknown>;
  private output = '';

  constructor([program = '', ...words]: readonly string[]) {
    this.child = spawn(program, words);
    this.closed = new Promise((resolve) => this.child.once('close', resolve));
    this.child.stdin.on('error', () => undefined); // `prints` reports the end of the process.
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        this.output += text;
      });
    }
  }

  /** Resolves with the result, or else with the reason that there is none. */
  debit(id: number): Promise<string> {
    this.child.stdin.write(`${id}\n`);
    return this.prints(`result ${id} `).catch(String);
  }

  /** Waits for a new line with these words, and resolves with the rest of it. */
  prints(words: string): Promise<string> {
    const from = this.output.length;
    const look = () => {
      if (this.child.exitCode !== null) throw new Hopeless(`the process ended: ${this.output}`);
      return new RegExp(`${words}(.*)\n`).exec(this.output.slice(from))?.[1];
    };
    return waitFor(words, look, PATIENCE_MS);
  }

  async pause(): Promise<void> {
    this.signal('SIGSTOP');
    await waitFor('the holder to stop', () => stateOf(this.child.pid ?? 0) === 'T');
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  async close(): Promise<void> {
    this.signal('SIGKILL');
    await this.closed;
  }
}
