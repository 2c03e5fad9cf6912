/**
 * The watchdog of `holdfast lock`: a small process that runs the command and outlives the CLI.
 *
 * It trusts only the deadlines that it reads from the CLI. When they stop coming, or the pipe ends
 * because the CLI was killed, it ends the job before the last deadline. It exits only when no
 * process of the job is left, and it never talks to the cluster.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import {
  elapsedBetween,
  type Instant,
  msUntilNextCheck,
  readInstant,
  remainingUntil,
  type SafeDeadline,
  whatIsDue,
} from './deadline.js';
import { JobProcesses, type JobScope, REMEMBER_MS, WATCHDOG_TITLE } from './job-processes.js';
import { type CommandExit, JobStarter, type SpawnResult } from './job-start.js';
import { Leftovers } from './leftovers.js';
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
import { DOUBT_MS, SignalWitness } from './signal-witness.js';
import { ENDING_SIGNALS, killSelf } from './signals.js';

function startBackstop(scope: JobScope): ChildProcess {
  const script = fileURLToPath(new URL('./backstop.js', import.meta.url));
  const backstop = spawn(process.execPath, [...process.execArgv, script, JSON.stringify(scope)], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // If the backstop is killed, this process still watches the job.
  backstop.stdin?.on('error', () => undefined);
  return backstop;
}

class Watchdog {
  private readonly job: JobProcesses;
  private readonly backstop: ChildProcess | null;
  private readonly witness = new SignalWitness();
  private phase: 'waiting' | 'running' | 'exited' = 'waiting';
  private deadline: SafeDeadline | null = null;
  /** When the job got SIGTERM because the lock is being lost. */
  private terminatedAt: Instant | null = null;
  private leftovers: Leftovers | null = null;
  private callerGone = false;
  /** The job has got a signal that ends processes by default. */
  private wasSignalled = false;
  /** The signals that were not forwarded, although the job may not have received them. */
  private readonly doubted = new Map<NodeJS.Signals, Instant>();

  constructor(
    private readonly setup: WatchdogSetup,
    private readonly starter: JobStarter,
  ) {
    const scope = scopeOf(setup, process.pid);
    this.job = new JobProcesses(scope);
    this.backstop = setup.marker === null ? null : startBackstop(scope);
  }

  onSignal(signal: NodeJS.Signals): void {
    this.witness.onSignal(signal);
    // The sender may have signalled the job too, as a terminal does. In a group of the job's own,
    // the sender may be the job, which cleans up with `kill 0`.
    if (this.witness.has(signal)) this.noteSignal(signal, this.setup.marker !== null);
  }

  /** SIGTERM and SIGINT ask a job to stop. Other signals cut it short only if it then fails. */
  private noteSignal(signal: NodeJS.Signals, isOfCaller: boolean): void {
    if (this.phase !== 'running' || !ENDING_SIGNALS.includes(signal)) return;
    if (signal === 'SIGHUP' && this.setup.ignoresHangUp) return;
    this.wasSignalled = true;
    this.job.suspectRemembered();
    if (isOfCaller && (signal === 'SIGTERM' || signal === 'SIGINT')) this.job.cutShort();
  }

  onInstruction(instruction: Instruction): void {
    if (instruction.kind === 'start') this.start(instruction);
    else if (instruction.kind === 'deadline') this.setDeadline(instruction.deadline);
    else if (instruction.kind === 'lost') this.terminate('lost');
    else if (this.phase === 'waiting') this.witness.forget(instruction.signal);
    else this.forwardOnce(instruction.signal);
  }

  onCallerGone(): void {
    this.callerGone = true;
    if (this.phase === 'waiting') this.exit();
    this.terminate('caller gone');
  }

  /** Kills the job after a bug in the watchdog, so that it never runs unwatched. */
  onFault(error: unknown): never {
    try {
      writeSync(this.setup.standardFds[2], `holdfast: watchdog fault: ${String(error)}\n`);
    } finally {
      this.job.cutShort();
      this.kill();
    }
    return this.exit();
  }

  private setDeadline(deadline: SafeDeadline): void {
    if (this.terminatedAt !== null) return;
    this.deadline = deadline;
    const isStarting = this.phase === 'waiting';
    this.backstop?.stdin?.write(encodeLine({ deadline, command: this.job.command, isStarting }));
  }

  private start({ job, deadline }: Instruction & { kind: 'start' }): void {
    const { ignoresHangUp } = this.setup;
    if (ignoresHangUp) this.witness.forget('SIGHUP');
    if (ENDING_SIGNALS.some((signal) => this.witness.has(signal))) {
      this.exit({ kind: 'refused', reason: 'a signal came first' });
    }
    this.refuseIfEnding(deadline);
    // Invariant: the backstop has a deadline before the job exists. Otherwise a `kill -STOP %1`
    // just after the start would stop this process, and leave the job running for ever.
    this.setDeadline(deadline);
    // This process may have been stopped since the first check. From here on, the backstop kills
    // it if it is stopped until the deadline.
    this.refuseIfEnding(deadline);
    this.starter.start(
      job,
      (child) => this.onStarted(child, deadline),
      (exit) => this.onExit(exit),
    );
  }

  private refuseIfEnding(deadline: SafeDeadline): void {
    if (remainingUntil(deadline, readInstant()) > deadline.terminateLeadMs) return;
    this.exit({ kind: 'refused', reason: 'the lease is ending' });
  }

  private onStarted(child: SpawnResult, deadline: SafeDeadline): void {
    if (!('pid' in child)) this.exit({ kind: 'failed', ...child });
    this.phase = 'running';
    this.job.command = readProcess(child.pid);
    this.setDeadline(deadline);
    this.report({ kind: 'started', command: this.job.command });
    setInterval(() => this.job.remember(), REMEMBER_MS);
    this.checkRepeatedly();
  }

  private onExit({ status, signal }: CommandExit): void {
    this.phase = 'exited';
    this.job.command = null;
    if (signal !== null) this.job.suspectRemembered();
    if (signal !== null || (this.wasSignalled && status !== 0)) this.job.cutShort();
    this.report({ kind: 'ended', status, signal });
    // The backstop may have killed the command while this process was stopped.
    if (signal === 'SIGKILL') this.checkDeadline(readInstant());
    if (this.job.find().length === 0) this.kill();
    const exitedAt = readInstant();
    this.witness.afterSenders(() => {
      if (this.terminatedAt !== null) return;
      // A signal to all processes may have ended the command before the CLI has reported it.
      if (this.witness.has('SIGTERM', exitedAt)) this.job.noteGroupTerminated();
      this.leftovers = new Leftovers(this.job, exitedAt, () => this.report({ kind: 'cut short' }));
    });
  }

  private forwardOnce(signal: NodeJS.Signals): void {
    const askedAt = readInstant();
    const forward = (): void => {
      const isWitnessed = this.witness.has(signal, askedAt);
      this.witness.forget(signal);
      const isOfSystemd = process.env['INVOCATION_ID'] !== undefined;
      if (!isWitnessed) this.doubted.delete(signal);
      else if (this.setup.marker === null && !isOfSystemd && !this.doubted.has(signal)) {
        this.doubted.set(signal, askedAt);
      }
      this.forward(signal, isWitnessed);
    };
    if (this.setup.marker === null && !ENDING_SIGNALS.includes(signal)) forward();
    else this.witness.afterSenders(forward);
  }

  private forward(signal: NodeJS.Signals, isWitnessed: boolean): void {
    if (signal === 'SIGCONT') {
      this.checkDeadline(readInstant());
      this.job.resume();
    } else if (signal === 'SIGTSTP' && this.setup.marker === null) {
      // The kernel discards SIGTSTP for a process group whose parent is in another session.
      if (this.terminatedAt === null) this.job.suspend();
    } else {
      this.job.remember();
      this.noteSignal(signal, true);
      if (this.setup.marker === null && !isWitnessed) this.witness.expectEcho(signal);
      this.job.signal(signal, isWitnessed);
    }
  }

  private terminate(reason: EndReason): void {
    if (this.phase === 'waiting' || this.terminatedAt !== null) return;
    this.terminatedAt = readInstant();
    this.report({ kind: 'terminating', reason });
    this.job.cutShort();
    this.job.signal('SIGTERM');
    // A stopped process would not handle the SIGTERM.
    this.job.resume();
  }

  private checkDeadline(now: Instant): void {
    if (this.deadline === null) return;
    const due = whatIsDue(this.deadline, this.terminatedAt, now);
    if (due === 'terminate') this.terminate('deadline');
    if (due !== 'kill') return;
    if (this.terminatedAt === null) this.report({ kind: 'terminating', reason: 'deadline' });
    this.job.cutShort();
    this.kill();
  }

  private checkRepeatedly(): void {
    if (this.deadline === null) return;
    const now = readInstant();
    this.checkDeadline(now);
    for (const [signal, since] of this.doubted) {
      if (this.phase !== 'running' || elapsedBetween(since, now) < DOUBT_MS) continue;
      this.doubted.delete(signal);
      this.forward(signal, false);
    }
    if (this.phase === 'exited') {
      this.leftovers?.check(now);
      const since = this.leftovers?.terminatedAt ?? now;
      const isGraceOver = elapsedBetween(since, now) >= this.deadline.terminateLeadMs;
      if (isGraceOver || this.job.find().length === 0) this.kill();
    }
    // After this process was stopped, setImmediate lets it read the newest deadline first.
    const again = (): unknown => setImmediate(() => this.checkRepeatedly());
    setTimeout(again, msUntilNextCheck(this.deadline, readInstant()));
  }

  private kill(): never {
    this.job.kill();
    return this.exit();
  }

  private exit(lastReport?: Report): never {
    if (lastReport !== undefined) this.report(lastReport);
    this.backstop?.kill('SIGKILL');
    return killSelf();
  }

  /** Writes synchronously, because this process may end next. */
  private report(report: Report): void {
    if (this.callerGone) return;
    try {
      writeSync(this.setup.reportsFd, encodeLine(report));
    } catch {
      // The CLI is gone. The end of its pipe, or the deadline, ends the job.
    }
  }
}

const setup = JSON.parse(process.argv[2] ?? '') as WatchdogSetup;
// The title has neither "node" nor "holdfast" in it, so killing those by name spares the watchdog.
process.title = `${WATCHDOG_TITLE} ${setup.callerSession}`;
const starter = new JobStarter(setup);
const watchdog = new Watchdog(setup, starter);
const splitter = new LineSplitter();
process.on('uncaughtException', (error) => watchdog.onFault(error));
for (const signal of [...ENDING_SIGNALS, 'SIGWINCH', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU'] as const) {
  process.on(signal, () => watchdog.onSignal(signal));
}
await starter.ready;
const instructions = new Socket({ fd: setup.instructionsFd, readable: true, writable: false });
instructions.setEncoding('utf8');
instructions.on('data', (text: string) => {
  splitter.push(text, (line) => watchdog.onInstruction(JSON.parse(line) as Instruction));
});
instructions.on('error', () => watchdog.onCallerGone());
instructions.on('close', () => watchdog.onCallerGone());
