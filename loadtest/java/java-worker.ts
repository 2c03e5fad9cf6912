/**
 * One JVM that runs several loads in turn, so that all of them find its code compiled. It reads
 * `CALLERS NAMES`, and prints `done` when the former callers have ended and these have begun. It
 * prints `acquire NS COUNT` or `release NS COUNT` for the operations with about that latency.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Load } from '../loads/load.js';
import { cpuOf } from '../meters/gauges.js';
import { Meter } from '../meters/meter.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';

/** A worker that takes longer to start or stop its callers is stuck. */
const STEP_MS_MAX = 60_000;
const NS_PER_MS = 1_000_000;

export class JavaWorker {
  readonly #child: ChildProcess;
  /** Resolves with how the process ended. */
  readonly #ended: Promise<string>;
  #meter = new Meter();
  #onDone: (end: null) => void = () => undefined;

  constructor([program = '', ...words]: readonly string[]) {
    const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#child = child;
    child.stdin.on('error', () => undefined); // An early exit is reported through `#ended`.
    this.#ended = new Promise((resolve) => {
      child.on('error', (error) => resolve(error.message));
      child.once('close', (status, signal) => resolve(signal ?? `exit code ${status}`));
    });
    createInterface({ input: child.stdout }).on('line', (line) => this.#onLine(line));
  }

  load(callers: number, names: number): Load {
    const meter = new Meter();
    return {
      meter,
      bytes: 0,
      cpu: () => cpuOf(this.#child.pid as number),
      open: () => {
        this.#meter = meter;
        return this.#run(`${callers} ${names}`);
      },
      start: () => undefined,
      stop: () => this.#run('0 0'),
      close: async () => allowForTheClient(meter),
    };
  }

  async end(): Promise<void> {
    this.#child.stdin?.end();
    await this.#bounded(this.#ended);
  }

  async #run(shape: string): Promise<void> {
    const done = new Promise<null>((resolve) => {
      this.#onDone = resolve;
    });
    this.#child.stdin?.write(`${shape}\n`);
    const end = await this.#bounded(Promise.race([done, this.#ended]));
    if (end !== null) throw new UsageError(`a Java worker failed (${end})`, EXIT_UNAVAILABLE);
  }

  #onLine(line: string): void {
    const [, name, ns, count] = /^(acquire|release) (\d+) (\d+)$/.exec(line) ?? [];
    const kind = name === 'acquire' ? CommandKind.Acquire : CommandKind.Release;
    if (line === 'done') this.#onDone(null);
    else if (name === undefined) this.#meter.onWrong(`the worker printed "${line}"`);
    for (let left = Number(count); left > 0; left -= 1) {
      this.#meter.onAnswer(kind, OutcomeCode.Ok, Number(ns) / NS_PER_MS);
    }
  }

  #bounded<Result>(step: Promise<Result>): Promise<Result> {
    const late = setTimeout(() => this.#child.kill('SIGKILL'), STEP_MS_MAX);
    return step.finally(() => clearTimeout(late));
  }
}

/** The log also has what the client sends by itself: its session, and renewals of late grants. */
function allowForTheClient({ answered, sent }: Meter): void {
  sent.set(answered);
  sent[CommandKind.SessionOpen] = 1;
  sent[CommandKind.SessionClose] = 1;
  sent[CommandKind.Renew] = answered[CommandKind.Acquire] as number;
}
