/** A closed loop through a lock library, which runs in a child process and sends its latencies. */

import { type ChildProcess, fork } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { HASH_SLOTS } from '../../src/schema/shards/hash-slot.js';
import { formatEndpoint } from '../../src/wire/client/transport.js';
import { compiledFile, projectFile } from '../../test/repo/paths.js';
import type { Target } from '../cluster/target.js';
import { type Load, NAMES_DEFAULT } from '../loads/load.js';
import { type CpuTime, cpuOf } from '../meters/gauges.js';
import { Meter } from '../meters/meter.js';
import type { OtherBuild } from '../rounds/other-build.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import type { LibraryChoice } from './libraries.js';
import type { LibraryOptions, Notice, Step } from './messages.js';

/** A library that takes longer to connect, finish its operations or close is stuck. */
const STEP_MS_MAX = 120_000;

/** Brings dist/ up to date, because the benchmarks measure the client that is shipped. */
export async function buildClient(): Promise<void> {
  const script = pathToFileURL(projectFile('src/tools/build.mjs')).href;
  const { buildIfStale } = (await import(script)) as { buildIfStale(): boolean };
  if (buildIfStale()) return;
  throw new UsageError('the client cannot be measured: npm run build fails', EXIT_UNAVAILABLE);
}

export class LibraryLoad implements Load {
  readonly meter = new Meter();
  bytes = 0;
  /** Set it before `open`. */
  slots: LibraryOptions['slots'] = [0, HASH_SLOTS];
  private readonly child: ChildProcess;
  /** Resolves with how the process ended. */
  private readonly ended: Promise<string>;
  private onDone: () => void = () => undefined;

  constructor(
    private readonly library: LibraryChoice,
    private readonly endpoints: readonly string[],
    private readonly inflight: number,
    private readonly clients = 1,
  ) {
    this.child = fork(compiledFile('loadtest/library/library-process.ts'), {
      execArgv: [],
      serialization: 'advanced',
      stdio: ['ignore', 2, 2, 'ipc'],
    });
    this.child.on('message', (notice: Notice) => this.onNotice(notice));
    this.ended = new Promise((resolve) => {
      this.child.on('error', (error) => resolve(error.message));
      this.child.once('exit', (status, signal) => resolve(signal ?? `exit code ${status}`));
    });
  }

  /** The built client of this checkout, or of `build`. */
  static holdfast(
    target: Pick<Target, 'endpoints' | 'secured'>,
    inflight: number,
    isWithLock: boolean,
    build: OtherBuild | null,
    clients = 1,
  ): LibraryLoad {
    const file = build?.client ?? projectFile('dist/client/index.js');
    const endpoints = target.endpoints.map(formatEndpoint);
    const { credentials } = target.secured;
    const choice = { name: 'holdfast', file, isWithLock, credentials } as const;
    return new LibraryLoad(choice, endpoints, inflight, clients);
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  cpu(): CpuTime {
    const { pid, exitCode, signalCode } = this.child;
    if (pid !== undefined && exitCode === null && signalCode === null) return cpuOf(pid);
    throw this.failure(`ended under load (${signalCode ?? `exit code ${exitCode}`})`);
  }

  async open(): Promise<void> {
    const { library, inflight, clients, slots } = this;
    const endpoints = [...this.endpoints];
    const options = { library, endpoints, inflight, clients, slots, names: NAMES_DEFAULT };
    await this.step({ kind: 'open', options });
  }

  start(): void {
    this.child.send({ kind: 'start' } satisfies Step);
  }

  stop(): Promise<void> {
    return this.step({ kind: 'stop' });
  }

  async close(): Promise<void> {
    await this.step({ kind: 'close' });
    // The log also has the session that Holdfast's client opened and closed by itself.
    for (let client = 0; client < this.clients; client += 1) {
      this.meter.onAnswer(CommandKind.SessionOpen, OutcomeCode.Ok, 0);
      this.meter.onAnswer(CommandKind.SessionClose, OutcomeCode.Ok, 0);
    }
    this.child.kill('SIGKILL');
    await this.ended;
  }

  private async step(step: Step): Promise<void> {
    const done = new Promise<null>((resolve) => {
      this.onDone = () => resolve(null);
    });
    const late = setTimeout(() => this.child.kill('SIGKILL'), STEP_MS_MAX);
    this.child.send(step);
    const end = await Promise.race([done, this.ended]);
    clearTimeout(late);
    if (end !== null) throw this.failure(`did not complete "${step.kind}" (${end})`);
  }

  private failure(what: string): UsageError {
    return new UsageError(
      `the process of the ${this.library.name} library ${what}`,
      EXIT_UNAVAILABLE,
    );
  }

  private onNotice(notice: Notice): void {
    const { meter } = this;
    if (notice.kind === 'done') this.onDone();
    else if (notice.kind === 'failed') meter.onWrong(notice.reason);
    else {
      this.bytes = notice.bytes;
      for (const ms of notice.acquires) meter.onAnswer(CommandKind.Acquire, OutcomeCode.Ok, ms);
      for (const ms of notice.releases) meter.onAnswer(CommandKind.Release, OutcomeCode.Ok, ms);
    }
  }
}
