/**
 * A load that a Python or Go process generates. A worker takes the arguments
 * `MODE ENDPOINTS CALLERS NAMES TTL_S`, and prints `acquire NS` or `release NS` with the latency of
 * each operation. It releases its locks and exits when its input ends, or with 1 at any failure.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Load } from '../loads/load.js';
import { type CpuTime, cpuOf } from '../meters/gauges.js';
import { Meter } from '../meters/meter.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';

/** A worker that takes longer to get its first locks or to exit is stuck. */
const STEP_MS_MAX = 60_000;
const NS_PER_MS = 1_000_000;
const SUCCESS = 'exit code 0';

export interface Work {
  readonly title: string;
  readonly command: readonly string[];
  readonly endpoints: readonly string[];
  readonly callers: number;
  readonly ttlS: number;
  /** Leases to hold until the end. Without this, each caller cycles on a name of its own. */
  readonly held?: number;
}

export class WorkerLoad implements Load {
  readonly meter = new Meter();
  /** The libraries do not expose their sockets. */
  readonly bytes = 0;
  private child: ChildProcess | null = null;
  /** Resolves with how the process ended, once all its output has been read. */
  private ended = Promise.resolve('not started');

  constructor(private readonly work: Work) {}

  /** Starts the worker, and resolves when it has had as many grants as it has names. */
  async open(): Promise<void> {
    const { command, endpoints, callers, ttlS, held } = this.work;
    const names = held ?? callers;
    const mode = held === undefined ? 'cycle' : 'hold';
    const job = [mode, endpoints.join(), callers, names, ttlS];
    const [program = '', ...words] = [...command, ...job.map(String)];
    const child = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.child = child;
    child.stdin.on('error', () => undefined); // An early exit is reported through `ended`.
    this.ended = new Promise((resolve) => {
      child.on('error', (error) => resolve(error.message));
      child.once('close', (status, signal) => resolve(signal ?? `exit code ${status}`));
    });
    const granted = new Promise<null>((resolve) => {
      createInterface({ input: child.stdout }).on('line', (line) => {
        this.onLine(line);
        if (this.meter.answered[CommandKind.Acquire] === names) resolve(null);
      });
    });
    const end = await this.bounded(Promise.race([granted, this.ended]));
    if (end !== null) throw this.failure(end);
  }

  start(): void {
    // The worker has been running since `open`.
  }

  cpu(): CpuTime {
    const { pid, exitCode, signalCode } = this.child as ChildProcess;
    if (pid !== undefined && exitCode === null && signalCode === null) return cpuOf(pid);
    throw this.failure(signalCode ?? `exit code ${exitCode}`);
  }

  async stop(): Promise<void> {
    this.child?.stdin?.end();
    const end = await this.bounded(this.ended);
    if (end !== SUCCESS) throw this.failure(end);
  }

  /** Counts what the client sent by itself, since the log has that too. */
  async close(): Promise<void> {
    this.meter.onAnswer(CommandKind.SessionOpen, OutcomeCode.Ok, 0);
    this.meter.onAnswer(CommandKind.SessionClose, OutcomeCode.Ok, 0);
    const { answered, sent } = this.meter;
    sent.set(answered);
    // A client may confirm a grant with one renewal, for example if the grant arrived late.
    sent[CommandKind.Renew] = answered[CommandKind.Acquire] as number;
  }

  private onLine(line: string): void {
    const [, name, ns] = /^(acquire|release) (\d+)$/.exec(line) ?? [];
    const kind = name === 'acquire' ? CommandKind.Acquire : CommandKind.Release;
    if (name === undefined) this.meter.onWrong(`the worker printed "${line}"`);
    else this.meter.onAnswer(kind, OutcomeCode.Ok, Number(ns) / NS_PER_MS);
  }

  private bounded<Result>(step: Promise<Result>): Promise<Result> {
    const late = setTimeout(() => this.child?.kill('SIGKILL'), STEP_MS_MAX);
    return step.finally(() => clearTimeout(late));
  }

  private failure(end: string): UsageError {
    return new UsageError(`${this.work.title}: the worker failed (${end})`, EXIT_UNAVAILABLE);
  }
}
