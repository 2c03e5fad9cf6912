/**
 * Runs a command while a lock is held, and only then.
 *
 * The watchdog starts first. The command starts only after the grant, and never after a signal.
 * Each renewal sends the watchdog a new deadline, and the lock is released only when every process
 * of the job is gone.
 */
import { constants } from 'node:os';
import { type CliCode, EXIT_SIGNAL_BASE, ExitCode } from '../../ops/terminal/exit-codes.js';
import { formatDuration } from '../../views/format.js';
import { deadlineFrom, readInstant } from '../watchdog/deadline.js';
import type { JobCommand } from '../watchdog/lines.js';
import {
  type CommandEnd,
  type WatchdogOptions,
  WatchdogProcess,
} from '../watchdog/watchdog-process.js';
import { planJob } from './job-command.js';
import { LockSignals } from './lock-signals.js';

/** The exit code of timeout(1) when it has ended its command. */
const EXIT_TIMEOUT = 124;

/** The parts of a lease that running a command needs. */
export interface CommandLease {
  /** Fencing token. */
  readonly token: number;
  readonly leaseId: string;
  /** The TTL, or the maximum hold if that is shorter. */
  readonly ttlMs: number;
  /** Added to the command's environment. */
  readonly variables?: Readonly<Record<string, string>>;
  /** The command gets `signal` when `asked` aborts. */
  readonly onYield?: { readonly asked: AbortSignal; readonly signal: NodeJS.Signals };
  /** The maximum hold, if that is what bounds the present deadline; otherwise 0. */
  holdMsReached?(): number;
  /** Milliseconds for which the lease is certainly held; 0 or less once it may have expired. */
  remainingMs(): number;
  /** Why renewals are failing; '' if nothing is known. */
  renewalFault?(): string;
  /** Aborts when the lease is lost. */
  readonly lost: AbortSignal;
  /** Resolves when the cluster has released the lease. `unfinished`: its lock delay follows. */
  release(unfinished: boolean): Promise<void>;
  /** Says that no work was done under the lease, so that its release leaves no minimum hold. */
  markUnused?(): void;
}

export interface LockRun extends WatchdogOptions {
  /** Name of the lock. */
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  /** The raw bytes of `command` and `args`, which need not be UTF-8. */
  readonly bytes?: readonly Buffer[];
  /** Variables of this process that the job must not inherit. */
  readonly withheldVariables?: readonly string[];
  /** Variables that give the job the profile and the TLS settings of this command. */
  readonly connectionVariables?: Readonly<Record<string, string>>;
  /** The value of HOLDFAST_ENDPOINTS for the job. */
  readonly endpoints: string;
  /**
   * Waits for the grant; rejects with the cluster's refusal, or when the signal aborts. Null skips
   * the command, which is a success.
   */
  readonly acquire: (signal: AbortSignal) => Promise<CommandLease | null>;
  /** Closes the connection to the cluster. Never rejects. */
  readonly close?: () => Promise<void>;
  /** Called at the end if a signal came, with the signal that this process should die of. */
  readonly onSignalled?: (fatal: NodeJS.Signals | null) => void;
  /** Prints a note that does not affect the exit code. */
  readonly say: (text: string) => void;
  /** Prints why the run failed. */
  readonly fail: (code: LockFailure, text: string) => void;
}

/** The error codes of a run, apart from refusals by the cluster. */
export type LockFailure = CliCode | 'LEASE_EXPIRED';

/** 128 + the signal's number, as a shell reports it. */
export function exitCodeOfSignal(signal: NodeJS.Signals): number {
  return EXIT_SIGNAL_BASE + constants.signals[signal];
}

/**
 * Acquires the lock, runs the command and releases the lock.
 *
 * @returns the command's exit code, 128 + n if a signal ended it or came before it started, or
 *   ExitCode.Lost, NotFound, NotExecutable or Fault. Rejects if `acquire` rejects, unless a signal
 *   caused that.
 */
export async function runUnderLock(run: LockRun): Promise<number> {
  const { ignoresHangUp = false } = run;
  const bytes = run.bytes ?? [run.command, ...run.args].map((arg) => Buffer.from(arg));
  const job = planJob(bytes, ignoresHangUp, run.withheldVariables);
  const watchdog = new WatchdogProcess(run);
  let isInterruptedLate = false;
  const signals = new LockSignals((signal) => {
    isInterruptedLate ||= signal === 'SIGINT' && watchdog.hasCommandEnded;
    watchdog.send({ kind: 'signal', signal });
  }, ignoresHangUp);
  let status: number;
  try {
    status = await acquireAndRun(run, job, watchdog, signals);
  } finally {
    watchdog.hangUp();
    await watchdog.ended;
    if (run.close !== undefined) await signals.bounded(run.close());
    signals.close();
  }
  // A shell stops its script on Ctrl-C only if the child died of SIGINT, not on exit code 130.
  const isInterrupted =
    signals.received.includes('SIGINT') && status === exitCodeOfSignal('SIGINT');
  if (signals.aborted.aborted)
    run.onSignalled?.(isInterrupted || isInterruptedLate ? 'SIGINT' : null);
  return status;
}

async function acquireAndRun(
  run: LockRun,
  job: JobCommand,
  watchdog: WatchdogProcess,
  signals: LockSignals,
): Promise<number> {
  const statusOfSignal = (): number => exitCodeOfSignal(signals.received[0] ?? 'SIGTERM');
  const lease = await signals.bounded(run.acquire(signals.aborted)).catch((error: unknown) => {
    if (!signals.aborted.aborted) throw error;
  });
  if (lease === undefined) return statusOfSignal();
  if (lease === null) return ExitCode.Ok;
  let end: CommandEnd | null = null;
  if (!signals.aborted.aborted) {
    startCommand(run, job, lease, watchdog);
    const stopFeeding = feedDeadlines(lease, watchdog);
    const stopYielding = signalOnYield(run, lease, watchdog);
    end = await watchdog.ended;
    stopFeeding();
    stopYielding();
  }
  const wasSignalled = signals.aborted.aborted || lease.onYield?.asked.aborted === true;
  const unfinished = watchdog.hasEndedLeftovers || (end !== null && isCutShort(end, wasSignalled));
  if (end === null || end.kind === 'refused' || end.kind === 'failed') lease.markUnused?.();
  const fault = end?.kind === 'lost' ? lease.renewalFault?.() : '';
  if (fault) run.say(`renewals of ${run.name} failed: ${fault}`);
  const lostTo = await release(run, lease, end, unfinished, signals);
  if (end === null || (end.kind === 'refused' && signals.aborted.aborted)) return statusOfSignal();
  if (lostTo !== null && end.kind !== 'lost') {
    const message = `the lease of ${run.name} had ended while the command ran (${lostTo})`;
    run.fail('LEASE_EXPIRED', message);
    return ExitCode.Lost;
  }
  return exitCodeOfEnd(run, end, lease.holdMsReached?.() ?? 0);
}

/**
 * True if the command started and did not come to its own end, so its requests may be under way.
 */
function isCutShort(end: CommandEnd, wasSignalled: boolean): boolean {
  if (end.kind !== 'exited') return end.kind !== 'refused' && end.kind !== 'failed';
  // A shell reports a command that a signal has ended as 128 + n.
  return (
    end.status > EXIT_SIGNAL_BASE ||
    end.status === EXIT_TIMEOUT ||
    (wasSignalled && end.status !== 0)
  );
}

function startCommand(
  run: LockRun,
  job: JobCommand,
  lease: CommandLease,
  watchdog: WatchdogProcess,
): void {
  const environment = {
    ...job.environment,
    ...lease.variables,
    HOLDFAST_LOCK: run.name,
    HOLDFAST_TOKEN: String(lease.token),
    HOLDFAST_LEASE_ID: lease.leaseId,
    HOLDFAST_ENDPOINTS: run.endpoints,
    ...run.connectionVariables,
  };
  const now = readInstant();
  const deadline = deadlineFrom(now, lease.remainingMs(), lease.ttlMs);
  watchdog.send({ kind: 'start', job: { ...job, environment }, deadline });
}

/** Sends the watchdog each new deadline, and the loss of the lease. Returns a stop function. */
function feedDeadlines(lease: CommandLease, watchdog: WatchdogProcess): () => void {
  const feed = (): void => {
    const now = readInstant();
    const deadline = deadlineFrom(now, lease.remainingMs(), lease.ttlMs);
    if (!lease.lost.aborted) watchdog.send({ kind: 'deadline', deadline });
  };
  const onLost = (): void => watchdog.send({ kind: 'lost' });
  const timer = setInterval(feed, Math.min(Math.max(lease.ttlMs / 20, 10), 250));
  lease.lost.addEventListener('abort', onLost, { once: true });
  if (lease.lost.aborted) onLost();
  return () => {
    clearInterval(timer);
    lease.lost.removeEventListener('abort', onLost);
  };
}

/** Returns a stop function. */
function signalOnYield(run: LockRun, lease: CommandLease, watchdog: WatchdogProcess): () => void {
  if (lease.onYield === undefined) return () => undefined;
  const { asked, signal } = lease.onYield;
  const send = (): void => {
    run.say(`a waiter asks for ${run.name}: the command gets ${signal}`);
    watchdog.send({ kind: 'signal', signal });
  };
  asked.addEventListener('abort', send, { once: true });
  if (asked.aborted) send();
  return () => asked.removeEventListener('abort', send);
}

/**
 * Releases the lease. The command has exited, so a failure only delays other callers and does not
 * change the result. The exception is STALE_LEASE: the lease had expired or was force-released, so
 * the command ran without it. In that case this resolves with how the lease ended, otherwise with
 * null.
 */
async function release(
  run: LockRun,
  lease: CommandLease,
  end: CommandEnd | null,
  unfinished: boolean,
  signals: LockSignals,
): Promise<string | null> {
  let reason = 'the cluster did not answer';
  try {
    if (await signals.bounded(lease.release(unfinished).then(() => true))) return null;
  } catch (error) {
    if (end?.kind === 'lost') return null;
    const { code, details } = Object(error) as { code?: string; details?: { leaseEnd?: string } };
    if (code === 'STALE_LEASE') return details?.leaseEnd ?? 'unknown';
    reason = String(error);
  }
  const ttl = formatDuration(lease.ttlMs);
  run.say(`${run.name} was not released (${reason}); it ends by itself within its TTL of ${ttl}`);
  return null;
}

function exitCodeOfEnd(run: LockRun, end: CommandEnd, holdMsReached: number): number {
  if (end.kind === 'exited') return end.status;
  if (end.kind === 'signalled') return exitCodeOfSignal(end.signal);
  if (end.kind === 'lost' && end.reason === 'deadline' && holdMsReached > 0) {
    const limit = `its maximum hold of ${formatDuration(holdMsReached)}`;
    run.fail('LEASE_EXPIRED', `the lease of ${run.name} reaches ${limit}: the command was ended`);
    return ExitCode.Lost;
  }
  if (end.kind === 'lost') {
    const why = end.reason === 'deadline' ? 'not renewed in time' : end.reason;
    run.fail('LEASE_EXPIRED', `the lease of ${run.name} is lost (${why}): the command was ended`);
    return ExitCode.Lost;
  }
  if (end.kind === 'refused') {
    run.fail('LEASE_EXPIRED', `the command was not started: ${end.reason}`);
    return ExitCode.Lost;
  }
  if (end.kind === 'failed') return failedStart(run, end.code, end.message);
  run.fail('WATCHDOG_KILLED', 'the watchdog was killed: the command was ended');
  return ExitCode.Fault;
}

function failedStart(run: LockRun, code: string, message: string): number {
  const { command } = run;
  if (code === 'ENOENT' || command === '') {
    const why = command.includes('/')
      ? 'no such file, or no interpreter (check its #! line, also for a Windows line end)'
      : 'not found in PATH';
    const hint = run.args.includes('--') ? '. If it is a second lock, put --and before it' : '';
    run.fail('COMMAND_NOT_FOUND', `cannot start ${command}: ${why}${hint}`);
    return ExitCode.NotFound;
  }
  const why = code === 'EACCES' ? 'it is not executable' : message;
  run.fail('COMMAND_NOT_STARTED', `cannot start ${command}: ${why}`);
  return ExitCode.NotExecutable;
}
