/**
 * The CLI's side of its watchdog: starts it, sends it instructions, and learns how the command
 * ended.
 *
 * If the watchdog is killed, the job is killed from here, so one of the two always watches. The
 * watchdog gets the job's descriptors when it starts, while the CLI is still connecting.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { readInstant, type SafeDeadline, whatIsDue } from './deadline.js';
import { JobProcesses } from './job-processes.js';
import {
  type EndReason,
  encodeLine,
  type Instruction,
  LineSplitter,
  type Report,
  scopeOf,
  type WatchdogSetup,
} from './lines.js';
import { readProcess } from './process-table.js';
import { ENDING_SIGNALS } from './signals.js';

/** How a command under a lock ended. */
export type CommandEnd =
  | { readonly kind: 'exited'; readonly status: number }
  | { readonly kind: 'signalled'; readonly signal: NodeJS.Signals }
  /** The watchdog ended it, because the lease was lost or about to expire. */
  | { readonly kind: 'lost'; readonly reason: EndReason }
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string }
  /** The watchdog died, and the CLI killed the job. */
  | { readonly kind: 'unwatched' };

/** A small heap and no worker threads: it starts while the CLI connects and then sleeps. */
const NODE_FLAGS = ['--max-old-space-size=32', '--max-semi-space-size=1', '--v8-pool-size=0'];

export interface WatchdogOptions {
  /** Descriptors above 2 to pass on to the job. */
  readonly inheritedFds?: readonly number[];
  /** Keeps the job in this process's group, where it can use the terminal. Needs /proc. */
  readonly sharesGroup?: boolean;
  readonly ignoresHangUp?: boolean;
}

function planSetup(options: WatchdogOptions): WatchdogSetup {
  const { inheritedFds = [], sharesGroup = false, ignoresHangUp = false } = options;
  // Node marks an unbroken run of descriptors close-on-exec, so the job does not get these.
  let lastFd = 2;
  const nextFd = (): number => {
    do lastFd += 1;
    while (inheritedFds.includes(lastFd));
    return lastFd;
  };
  const caller = readProcess(process.pid);
  return {
    instructionsFd: nextFd(),
    reportsFd: nextFd(),
    standardFds: [nextFd(), nextFd(), nextFd()],
    inheritedFds,
    callerSession: caller?.session ?? 0,
    callerGroup: caller?.group ?? 0,
    marker: sharesGroup ? randomUUID() : null,
    ignoresHangUp,
  };
}

function spawnWatchdog(setup: WatchdogSetup): ChildProcess {
  const stdio: (number | 'pipe' | undefined)[] = [];
  stdio[setup.instructionsFd] = 'pipe';
  stdio[setup.reportsFd] = 'pipe';
  for (const [own, fd] of setup.standardFds.entries()) stdio[fd] = own;
  for (const fd of setup.inheritedFds) stdio[fd] = fd;
  const script = fileURLToPath(new URL('./main.js', import.meta.url));
  return spawn(process.execPath, [...NODE_FLAGS, script, JSON.stringify(setup)], {
    detached: setup.marker === null,
    stdio: Array.from(stdio, (each) => each ?? 'ignore'),
    env: withoutNodeOptions(),
  });
}

export class WatchdogProcess {
  /** Resolves once the watchdog, and with it the job, is gone. */
  readonly ended: Promise<CommandEnd>;
  /** True once processes that the command left behind were ended. */
  hasEndedLeftovers = false;
  private readonly child: ChildProcess;
  private readonly job: JobProcesses;
  /** Two pipes, so that a failed write to a dead watchdog cannot discard its last messages. */
  private readonly instructions: Writable;
  private readonly reports: Readable;
  private end: CommandEnd | null = null;
  private terminated: EndReason | null = null;
  /** The deadline of a start that the watchdog has not yet answered. */
  private startDeadline: SafeDeadline | null = null;

  /** Starts a watchdog; throws when the operating system refuses. */
  constructor(options: WatchdogOptions) {
    const setup = planSetup(options);
    this.child = spawnWatchdog(setup);
    if (this.child.pid === undefined) throw new Error('cannot start the watchdog process');
    this.job = new JobProcesses(scopeOf(setup, this.child.pid));
    this.instructions = this.child.stdio[setup.instructionsFd] as Writable;
    this.reports = this.child.stdio[setup.reportsFd] as Readable;
    this.ended = new Promise((resolve) => {
      this.child.once('close', () => resolve(this.onGone()));
    });
    this.listen();
  }

  /** True once the command has exited, even if it has left processes behind. */
  get hasCommandEnded(): boolean {
    return this.end !== null;
  }

  send(instruction: Instruction): void {
    if (instruction.kind === 'start') this.startDeadline = instruction.deadline;
    if (this.instructions.writable) this.instructions.write(encodeLine(instruction));
  }

  /** Closes the instruction pipe. The watchdog ends its command, if it has one, and exits. */
  hangUp(): void {
    this.instructions.end();
  }

  private listen(): void {
    const splitter = new LineSplitter();
    this.reports.setEncoding('utf8');
    this.reports.on('data', (text: string) => {
      splitter.push(text, (line) => this.onReport(JSON.parse(line) as Report));
    });
    // Writing to an exiting watchdog may fail. Its exit is handled by the `close` event.
    this.instructions.on('error', () => this.instructions.destroy());
    this.reports.on('error', () => this.reports.destroy());
    this.child.once('error', () => this.instructions.destroy());
  }

  private onReport(report: Report): void {
    this.startDeadline = null;
    if (report.kind === 'started') this.job.command = report.command;
    else if (report.kind === 'cut short') this.hasEndedLeftovers = true;
    else if (report.kind === 'terminating') this.terminated ??= report.reason;
    else this.end ??= report.kind === 'ended' ? endOf(report) : report;
    if (this.end !== null) this.job.command = null;
  }

  private onGone(): CommandEnd {
    const { signalCode } = this.child;
    // Ctrl-C can reach the watchdog while Node is still starting, before it handles signals.
    if (signalCode !== null && ENDING_SIGNALS.includes(signalCode) && this.job.command === null) {
      this.end ??= { kind: 'refused', reason: 'a signal came first' };
    }
    if (this.end === null) this.job.cutShort();
    // The watchdog may have been killed after the command exited, while it ended the leftovers.
    this.job.kill();
    // The backstop kills a watchdog that was stopped during the start.
    if (this.startDeadline !== null && this.end === null) {
      const due = whatIsDue(this.startDeadline, null, readInstant());
      if (due === 'kill') return { kind: 'lost', reason: 'deadline' };
    }
    if (this.terminated !== null) return { kind: 'lost', reason: this.terminated };
    return this.end ?? { kind: 'unwatched' };
  }
}

function endOf(report: Report & { kind: 'ended' }): CommandEnd {
  if (report.signal !== null) return { kind: 'signalled', signal: report.signal };
  return { kind: 'exited', status: report.status ?? 1 };
}

/**
 * Keeps options for the user's own Node programs, such as --inspect, away from the watchdog. It
 * also needs no certificates, which Node would parse at its start.
 */
function withoutNodeOptions(): NodeJS.ProcessEnv {
  const environment = { ...process.env };
  delete environment['NODE_OPTIONS'];
  delete environment['NODE_EXTRA_CA_CERTS'];
  return environment;
}
