/**
 * Starts the command of `holdfast lock` with the descriptors that the caller had open.
 *
 * A job that shares the caller's process group also gets its marker here, in the environment and
 * as an open file.
 *
 * Node reports a command that a real-time signal has ended as if it had exited with 0. A thread of
 * its own therefore starts the command, and collects it only after its status was read from /proc.
 * Where no thread can run, the watchdog starts the command itself.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from 'node:worker_threads';
import type { JobCommand, WatchdogSetup } from './lines.js';
import { readFatalSignal, readProcess, readProcFile } from './process-table.js';

/** Positions in the memory that the two threads share. */
export const Flag = { Answered: 0, MayCollect: 1 } as const;

export interface ThreadSetup {
  readonly flags: Int32Array;
  readonly results: MessagePort;
}

export interface SpawnRequest {
  readonly file: string;
  readonly args: readonly string[];
  readonly stdio: (number | 'ignore')[];
  readonly env: Record<string, string>;
}

/** The process, or why the operating system refused it. */
export type SpawnResult =
  | { readonly pid: number }
  | { readonly code: string; readonly message: string };

export interface CommandExit {
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** With the thread, the watchdog reserves about 1.4 GiB. */
const THREAD_ADDRESS_BYTES_MIN = 2 * 2 ** 30;
/** A shell reports signal n as this plus n. */
const SIGNAL_STATUS_BASE = 128;

/** Lists the markers of all enclosing jobs. */
const MARKERS_VARIABLE = 'HOLDFAST_JOBS';
/** Shell scripts redirect descriptors up to 9 by number. */
const MARKER_FD_LEAST = 10;

/** Opens an unlinked file with the marker in its name. Null without a temporary directory. */
function openMarkerFile(marker: string): number | null {
  const file = path.join(tmpdir(), `holdfast-job-${marker}`);
  try {
    const fd = openSync(file, 'wx', 0o600);
    unlinkSync(file);
    return fd;
  } catch {
    return null;
  }
}

/** Calls `onResult` once: at once if the command has started, else perhaps in the next tick. */
export function spawnCommand(
  { file, args, stdio, env }: SpawnRequest,
  onResult: (result: SpawnResult) => void,
  onExit: (exit: CommandExit) => void,
): void {
  const onError = ({ code = 'UNKNOWN', message }: NodeJS.ErrnoException): void =>
    onResult({ code, message });
  let pid: number | undefined;
  try {
    const child = spawn(file, args, { stdio, env });
    pid = child.pid;
    if (pid === undefined) child.once('error', onError);
    else child.once('exit', (status, signal) => onExit({ status, signal }));
  } catch (error) {
    onError(error as NodeJS.ErrnoException);
  }
  if (pid !== undefined) onResult({ pid });
}

/** V8 ends the whole process if it cannot reserve the address space for a thread. */
export function hasRoomForThread(): boolean {
  const [, limit] = /^Max address space +(\d+)/m.exec(readProcFile(process.pid, 'limits')) ?? [];
  return limit === undefined || Number(limit) >= THREAD_ADDRESS_BYTES_MIN;
}

/** Starts one command. */
export class JobStarter {
  /** Resolves when start() will not have to wait for the thread. */
  readonly ready: Promise<void>;
  private readonly flags = new Int32Array(new SharedArrayBuffer(8));
  private readonly channel = new MessageChannel();
  private thread: Worker | null = null;

  constructor(private readonly setup: WatchdogSetup) {
    // A thread cannot start in a working directory that was deleted, for example.
    this.ready = this.startThread().catch(() => undefined);
  }

  start(
    job: JobCommand,
    onResult: (result: SpawnResult) => void,
    onExit: (exit: CommandExit) => void,
  ): void {
    const { thread } = this;
    withDescriptors(job, this.setup, (request) => {
      if (thread === null) {
        spawnCommand(request, onResult, onExit);
        return;
      }
      thread.postMessage(request);
      Atomics.wait(this.flags, Flag.Answered, 0);
      const result = receiveMessageOnPort(this.channel.port1)?.message as SpawnResult;
      if ('pid' in result) this.follow(thread, result.pid, onExit);
      onResult(result);
    });
  }

  private async startThread(): Promise<void> {
    if (!hasRoomForThread()) return;
    const workerData: ThreadSetup = { flags: this.flags, results: this.channel.port2 };
    const script = new URL('./job-thread.js', import.meta.url);
    const thread = new Worker(script, { workerData, transferList: [workerData.results] });
    await once(thread, 'message');
    this.thread = thread;
  }

  private follow(thread: Worker, pid: number, onExit: (exit: CommandExit) => void): void {
    let signal = 0;
    const look = (): void => {
      if (readProcess(pid) !== null) return;
      process.off('SIGCHLD', look);
      signal = readFatalSignal(pid);
      Atomics.store(this.flags, Flag.MayCollect, 1);
      Atomics.notify(this.flags, Flag.MayCollect);
    };
    thread.once('message', (exit: CommandExit) => {
      const isMisreported = exit.status === 0 && signal !== 0;
      onExit(isMisreported ? { status: SIGNAL_STATUS_BASE + signal, signal: null } : exit);
    });
    process.on('SIGCHLD', look);
    look();
  }
}

function withDescriptors(
  job: JobCommand,
  setup: WatchdogSetup,
  start: (request: SpawnRequest) => void,
): void {
  const { standardFds, inheritedFds, marker } = setup;
  const env = { ...job.environment };
  const stdio: (number | undefined)[] = [...standardFds];
  for (const fd of inheritedFds) stdio[fd] = fd;
  const markerFd = marker === null ? null : openMarkerFile(marker);
  if (marker !== null) env[MARKERS_VARIABLE] = `${env[MARKERS_VARIABLE] ?? ''} ${marker}`.trim();
  if (markerFd !== null) {
    let fd = MARKER_FD_LEAST;
    while (stdio[fd] !== undefined) fd += 1;
    stdio[fd] = markerFd;
  }
  try {
    start({
      file: job.file,
      args: job.args,
      stdio: Array.from(stdio, (fd) => fd ?? 'ignore'),
      env,
    });
  } finally {
    if (markerFd !== null) closeSync(markerFd);
  }
}
