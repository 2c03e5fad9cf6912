/**
 * Starts the command of `holdfast lock` with the descriptors that the caller had open.
 *
 * A job that shares the caller's process group also gets its marker here, in the environment and
 * as an open file.
 *
 * Node reports a command that a real-time signal has ended as if it had exited with 0. A thread of
 * its own therefore starts the command, and collects it only after its status was read from /proc.
 */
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
import { readFatalSignal, readProcess } from './process-table.js';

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

/** Starts one command. */
export class JobStarter {
  /** Resolves when start() will not have to wait for the thread. */
  readonly ready: Promise<unknown>;
  private readonly flags = new Int32Array(new SharedArrayBuffer(8));
  private readonly channel = new MessageChannel();
  private readonly thread: Worker;

  constructor(private readonly setup: WatchdogSetup) {
    const workerData: ThreadSetup = { flags: this.flags, results: this.channel.port2 };
    const script = new URL('./job-thread.js', import.meta.url);
    this.thread = new Worker(script, { workerData, transferList: [workerData.results] });
    this.ready = new Promise((resolve) => this.thread.once('message', resolve));
  }

  start(job: JobCommand, onExit: (exit: CommandExit) => void): SpawnResult {
    const result = withDescriptors(job, this.setup, (request) => {
      this.thread.postMessage(request);
      Atomics.wait(this.flags, Flag.Answered, 0);
      return receiveMessageOnPort(this.channel.port1)?.message as SpawnResult;
    });
    if ('pid' in result) this.follow(result.pid, onExit);
    return result;
  }

  private follow(pid: number, onExit: (exit: CommandExit) => void): void {
    let signal = 0;
    const look = (): void => {
      if (readProcess(pid) !== null) return;
      process.off('SIGCHLD', look);
      signal = readFatalSignal(pid);
      Atomics.store(this.flags, Flag.MayCollect, 1);
      Atomics.notify(this.flags, Flag.MayCollect);
    };
    this.thread.once('message', (exit: CommandExit) => {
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
  spawn: (request: SpawnRequest) => SpawnResult,
): SpawnResult {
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
    return spawn({
      file: job.file,
      args: job.args,
      stdio: Array.from(stdio, (fd) => fd ?? 'ignore'),
      env,
    });
  } finally {
    if (markerFd !== null) closeSync(markerFd);
  }
}
