/**
 * Starts and stops the node processes of `holdfast dev`, and reports any that exits by itself. The
 * nodes exit when their standard input closes, so they cannot outlive this process.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, renameSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Output } from '../terminal/command.js';
import { exitReasonIn } from './exit-reason.js';
import {
  inheritedEnvironment,
  type LocalNode,
  NODE_ENVIRONMENT,
  NODE_FLAGS,
  serveArguments,
} from './layout.js';

/** A larger log is renamed to .old at the next start. One old log is kept. */
const LOG_BYTES_MAX = 16 << 20;
/** How long the children get to shut down. It exceeds the shutdown timeout of `serve`. */
const END_MS_MAX = 10_000;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
/**
 * A signal this soon after the first is a duplicate: npm forwards SIGINT to a child that has
 * already received it from the terminal.
 */
const SAME_REQUEST_MS = 1_000;
/** Signals that suggest that native code crashed on damaged data. */
const CRASH_SIGNALS: ReadonlySet<string> = new Set(['SIGABRT', 'SIGSEGV', 'SIGBUS']);

interface Child {
  readonly process: ChildProcess;
  /** The size of its log before it started. */
  readonly logFrom: number;
}

const DAMAGED =
  'its data folder seems to be damaged. `holdfast verify --folder` says where, `holdfast repair` ' +
  'brings it back; the cluster runs on while a majority of its members does';

/** True if a signal `sinceFirstMs` after the first one is a request to kill the nodes. */
export function isSecondRequest(sinceFirstMs: number): boolean {
  return sinceFirstMs >= SAME_REQUEST_MS;
}

/** Describes how a node exited, with the reason from its log ('' if it gave none). */
export function describeEnd(
  status: number | null,
  signal: NodeJS.Signals | null,
  exitReason: string,
): string {
  const how = signal === null ? `ended with status ${status}` : `ended by ${signal}`;
  if (signal !== null && CRASH_SIGNALS.has(signal)) return `${how}: ${DAMAGED}`;
  if (exitReason !== '') return `${how}: ${exitReason.replace(/\.$/, '')}`;
  return `${how}. It is not restarted: Ctrl-C and start again to get it back`;
}

export class DevChildren {
  /** Resolves when no child is left. */
  readonly allEnded: Promise<void>;
  private readonly children = new Map<number, Child>();
  /** When the children were asked to stop, in ms of the monotonic clock; -1 before that. */
  private endingSinceMs = -1;
  private killing = false;
  private failed = 0;
  private onAllEnded: () => void = () => undefined;

  constructor(
    private readonly logDirectory: string,
    private readonly output: Output,
    /** The name of their shard, unless that is the first or the only one. */
    private readonly shard?: string,
  ) {
    this.allEnded = new Promise((resolve) => {
      this.onAllEnded = resolve;
    });
    for (const signal of STOP_SIGNALS) process.on(signal, () => this.onStopSignal(signal));
  }

  /** True once the children were asked to stop. */
  get isEnding(): boolean {
    return this.endingSinceMs >= 0;
  }

  /** True if a child exited unexpectedly, was not started, or had to be killed. */
  get hasFailed(): boolean {
    return this.failed > 0;
  }

  get runningCount(): number {
    return this.children.size;
  }

  isRunning(nodeId: number): boolean {
    return this.children.has(nodeId);
  }

  /** Reports a node that is not started as failed. */
  skip(nodeId: number, reason: string): void {
    this.fail(nodeId, `node ${nodeId} is not started: ${reason}`);
  }

  /**
   * Starts the nodes in `started`, as members of the cluster `nodes`.
   *
   * @param flagsOf further flags of `serve` for a node
   */
  start(
    nodes: readonly LocalNode[],
    started: readonly LocalNode[],
    isBootstrapping: boolean,
    flagsOf: (nodeId: number) => readonly string[],
  ): void {
    mkdirSync(this.logDirectory, { recursive: true });
    const script = fileURLToPath(new URL('../../cli/main.js', import.meta.url));
    for (const node of started) {
      const args = serveArguments(nodes, node, isBootstrapping && node.nodeId === 1);
      args.push(...flagsOf(node.nodeId));
      const log = this.openLog(node.nodeId);
      const child = spawn(process.execPath, [...NODE_FLAGS, script, ...args], {
        stdio: ['pipe', log.handle, log.handle],
        env: { ...inheritedEnvironment(), ...NODE_ENVIRONMENT },
      });
      closeSync(log.handle);
      // Nothing is written to it, and 'exit' reports the node's end.
      child.stdin?.on('error', () => undefined);
      child.once('error', (error) => this.onNotStarted(node.nodeId, error));
      child.once('exit', (status, signal) => this.onExit(node.nodeId, status, signal));
      this.children.set(node.nodeId, { process: child, logFrom: log.from });
    }
  }

  /** Sends every child SIGTERM, once, and SIGKILL after END_MS_MAX. */
  end(reason: string): void {
    if (this.isEnding) return;
    this.endingSinceMs = performance.now();
    if (this.shard === undefined) this.output.note(`stopping: ${reason}`);
    for (const child of this.children.values()) child.process.kill('SIGTERM');
    setTimeout(() => this.killAll(`did not stop in ${END_MS_MAX} ms`), END_MS_MAX).unref();
  }

  private killAll(reason: string): void {
    this.killing = true;
    const nodes = [...this.children.keys()].join(', ');
    this.output.note(`killing node ${nodes}: ${reason}`);
    for (const child of this.children.values()) child.process.kill('SIGKILL');
  }

  private onStopSignal(signal: string): void {
    if (!this.isEnding) this.end(signal);
    else if (!this.killing && isSecondRequest(performance.now() - this.endingSinceMs)) {
      this.killAll(`second ${signal}`);
    }
  }

  private onExit(nodeId: number, status: number | null, signal: NodeJS.Signals | null): void {
    const child = this.children.get(nodeId);
    if (child === undefined) return;
    this.children.delete(nodeId);
    if (!this.isEnding) this.fail(nodeId, this.describe(nodeId, child, status, signal));
    // A requested stop needs no report, and killAll has already reported the kill.
    else if (this.killing) this.failed += 1;
    else if (status !== 0 && signal === null) {
      this.fail(nodeId, this.describe(nodeId, child, status, signal));
    }
    if (this.children.size === 0) this.onAllEnded();
  }

  private describe(
    nodeId: number,
    child: Child,
    status: number | null,
    signal: NodeJS.Signals | null,
  ): string {
    const log = this.logFile(nodeId);
    const end = describeEnd(status, signal, exitReasonIn(log, child.logFrom));
    return `node ${nodeId} ${end}. Its log: ${log}`;
  }

  private onNotStarted(nodeId: number, error: Error): void {
    if (!this.children.delete(nodeId)) return;
    this.fail(nodeId, `node ${nodeId} could not start: ${error.message}`);
    if (this.children.size === 0) this.onAllEnded();
  }

  private fail(nodeId: number, message: string): void {
    this.failed += 1;
    const { shard } = this;
    if (shard === undefined) this.output.failure('NODE_ENDED', message, { node: nodeId });
    else this.output.failure('NODE_ENDED', `shard ${shard}: ${message}`, { node: nodeId, shard });
  }

  private logFile(nodeId: number): string {
    return path.join(this.logDirectory, `node-${nodeId}.log`);
  }

  private openLog(nodeId: number): { handle: number; from: number } {
    const file = this.logFile(nodeId);
    const bytes = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    if (bytes > LOG_BYTES_MAX) renameSync(file, `${file}.old`);
    return { handle: openSync(file, 'a'), from: bytes > LOG_BYTES_MAX ? 0 : bytes };
  }
}
