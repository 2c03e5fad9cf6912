/**
 * A drill's private cluster of five node processes, and the faults that can be injected into it:
 * SIGKILL, SIGSTOP, restart and disk rollback.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, cpSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Endpoint, formatEndpoint } from '../../wire/client/transport.js';
import { findLeader, type NodeStatus, readStatus } from '../cluster/node-status.js';
import { exitReasonIn } from '../local-cluster/exit-reason.js';
import { freePorts } from '../local-cluster/free-ports.js';
import {
  inheritedEnvironment,
  LOCAL_NODES,
  type LocalNode,
  NODE_ENVIRONMENT,
  NODE_FLAGS,
  serveArguments,
} from '../local-cluster/layout.js';
import { CliError } from '../terminal/exit-codes.js';
import { suspend } from './actor.js';
import { Hopeless, until } from './until.js';

/** A drill's overrides of the node defaults. */
export interface ClusterPlan {
  /** Extra arguments for each node's `serve`. */
  readonly args?: (nodeId: number) => readonly string[];
  /** A node's data directory; null for the default inside the drill's directory. */
  readonly dataDirectory?: (nodeId: number) => string | null;
}

interface Running {
  readonly child: ChildProcess;
  readonly gone: Promise<void>;
}

const SCRIPT = fileURLToPath(new URL('../../cli/main.js', import.meta.url));
/** Another process may take a port between its selection and the node's start. */
const START_ATTEMPTS = 4;
const STATUS_MS = 2_000;
const START_MS_MAX = 150_000;
const STOP_MS_MAX = 15_000;
const LOOPBACK = '127.0.0.1';

export class DrillCluster {
  private nodes: LocalNode[] = [];
  private readonly running = new Map<number, Running>();

  private constructor(
    private readonly directory: string,
    private readonly plan: ClusterPlan,
  ) {}

  /**
   * Bootstraps a cluster in `directory`, and resolves when a leader serves.
   *
   * @param onMade is called before the first process starts, so that the caller can always clean
   * up.
   */
  static async start(
    directory: string,
    plan: ClusterPlan,
    onMade: (cluster: DrillCluster) => void,
  ): Promise<DrillCluster> {
    const cluster = new DrillCluster(directory, plan);
    onMade(cluster);
    mkdirSync(path.join(directory, 'logs'), { recursive: true });
    for (const nodeId of cluster.nodeIds) {
      mkdirSync(cluster.nodeDirectory(nodeId), { recursive: true });
    }
    await cluster.bootstrap();
    return cluster;
  }

  get nodeIds(): number[] {
    return Array.from({ length: LOCAL_NODES }, (_, at) => at + 1);
  }

  /** Nodes with a live process, including paused ones. */
  get runningIds(): number[] {
    return this.nodeIds.filter((nodeId) => this.running.has(nodeId));
  }

  get endpoints(): Endpoint[] {
    return this.nodes.map((node) => node.client);
  }

  endpoint(nodeId: number): Endpoint {
    const node = this.nodes[nodeId - 1];
    if (node === undefined) throw new Error(`no node ${nodeId}`);
    return node.client;
  }

  address(nodeId: number): string {
    return formatEndpoint(this.endpoint(nodeId));
  }

  status(nodeId: number): Promise<NodeStatus> {
    return readStatus(this.endpoint(nodeId), STATUS_MS);
  }

  /** Waits for a serving leader and returns its id. */
  leader(): Promise<number> {
    return until('a leader that serves', () => findLeader(this.endpoints));
  }

  /** Sends SIGKILL to all of the nodes at once. */
  async kill(nodeIds: readonly number[]): Promise<void> {
    const killed = nodeIds.flatMap((nodeId) => this.running.get(nodeId) ?? []);
    for (const { child } of killed) child.kill('SIGKILL');
    await Promise.all(killed.map(({ gone }) => gone));
  }

  /** Sends SIGSTOP and waits until the node has stopped. */
  async suspend(nodeId: number): Promise<void> {
    const running = this.running.get(nodeId);
    if (running === undefined) throw new Error(`node ${nodeId} does not run`);
    await suspend(running.child);
  }

  /** Waits until a node's process has ended by itself. */
  async ended(nodeId: number): Promise<void> {
    await until(`node ${nodeId} to end`, () => !this.running.has(nodeId));
  }

  /** A node's log, across all its restarts. */
  log(nodeId: number): string {
    return readFileSync(this.logFile(nodeId), 'utf8');
  }

  /** Starts nodes that are down, and waits until each answers. */
  async restart(nodeIds: readonly number[]): Promise<void> {
    for (const nodeId of nodeIds) this.launch(nodeId, false);
    await Promise.all(
      nodeIds.map((nodeId) =>
        until(`node ${nodeId} to answer`, () => this.answer(nodeId), START_MS_MAX),
      ),
    );
  }

  /** Resumes paused nodes and restarts dead ones. */
  async repair(): Promise<void> {
    for (const { child } of this.running.values()) child.kill('SIGCONT');
    await this.restart(this.nodeIds.filter((nodeId) => !this.running.has(nodeId)));
  }

  /** Stops the nodes, copies their data directories, and restarts them. */
  async keepDisks(): Promise<void> {
    await this.stopAll();
    // The ballast holds no data, and the node recreates it.
    const filter = (source: string): boolean => path.basename(source) !== 'ballast';
    for (const nodeId of this.nodeIds) {
      cpSync(this.dataDirectory(nodeId), this.keptDirectory(nodeId), { recursive: true, filter });
    }
    await this.restart(this.nodeIds);
    await this.leader();
  }

  /** Kills all nodes, restores the copies made by keepDisks, and restarts the nodes. */
  async setDisksBack(): Promise<void> {
    await this.kill(this.nodeIds);
    for (const nodeId of this.nodeIds) {
      rmSync(this.dataDirectory(nodeId), { recursive: true });
      cpSync(this.keptDirectory(nodeId), this.dataDirectory(nodeId), { recursive: true });
    }
    await this.restart(this.nodeIds);
  }

  /** Ends every process. Idempotent. */
  close(): Promise<void> {
    return this.kill(this.nodeIds);
  }

  /** Like close(), but synchronous, for use when this process exits. */
  killNow(): void {
    for (const { child } of this.running.values()) child.kill('SIGKILL');
  }

  private async bootstrap(): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      await this.assignPorts();
      for (const nodeId of this.nodeIds) this.launch(nodeId, nodeId === 1);
      try {
        await until('five nodes to bootstrap', () => this.pollStart(), START_MS_MAX);
        return;
      } catch (error) {
        const isTaken = this.nodeIds.some((nodeId) => this.log(nodeId).includes('EADDRINUSE'));
        if (!isTaken || attempt === START_ATTEMPTS) throw error;
        await this.close();
        for (const nodeId of this.nodeIds) {
          rmSync(this.dataDirectory(nodeId), { recursive: true, force: true });
          rmSync(this.logFile(nodeId), { force: true });
        }
      }
    }
  }

  private pollStart(): Promise<number | null> {
    const missing = this.nodeIds.find((nodeId) => !this.running.has(nodeId));
    if (missing === undefined) return findLeader(this.endpoints);
    throw new Hopeless(`node ${missing} ended: ${exitReasonIn(this.logFile(missing), 0)}`);
  }

  private async answer(nodeId: number): Promise<NodeStatus> {
    if (this.running.has(nodeId)) return this.status(nodeId);
    throw new Hopeless(`node ${nodeId} ended: ${exitReasonIn(this.logFile(nodeId), 0)}`);
  }

  private async assignPorts(): Promise<void> {
    const ports = await freePorts(3 * LOCAL_NODES);
    const at = (index: number): Endpoint => ({ host: LOOPBACK, port: ports[index] ?? 0 });
    this.nodes = this.nodeIds.map((nodeId) => ({
      nodeId,
      dataDirectory: this.dataDirectory(nodeId),
      client: at(3 * nodeId - 3),
      http: at(3 * nodeId - 2),
      peer: at(3 * nodeId - 1),
    }));
  }

  private launch(nodeId: number, isBootstrap: boolean): void {
    const node = this.nodes[nodeId - 1];
    if (node === undefined || this.running.has(nodeId)) throw new Error(`node ${nodeId} runs`);
    const args = [
      ...serveArguments(this.nodes, node, isBootstrap),
      ...(this.plan.args?.(nodeId) ?? []),
    ];
    const log = openSync(this.logFile(nodeId), 'a');
    // A node exits when its standard input closes, so it cannot outlive the drill.
    const child = spawn(process.execPath, [...NODE_FLAGS, SCRIPT, ...args], {
      stdio: ['pipe', log, log],
      env: { ...inheritedEnvironment(), ...NODE_ENVIRONMENT },
    });
    closeSync(log);
    // Nothing is written, and 'exit' reports the node's end.
    child.stdin?.on('error', () => undefined);
    const gone = new Promise<void>((resolve) => {
      child.once('exit', () => {
        this.running.delete(nodeId);
        resolve();
      });
    });
    this.running.set(nodeId, { child, gone });
  }

  /** Stops every node gracefully, so that its data directory is consistent. */
  private async stopAll(): Promise<void> {
    const stopped = [...this.running.values()];
    for (const { child } of stopped) child.kill('SIGTERM');
    const late = setTimeout(() => this.killNow(), STOP_MS_MAX);
    await Promise.all(stopped.map(({ gone }) => gone));
    clearTimeout(late);
    if (this.running.size > 0) throw new CliError('DRILL_FAILED', 'nodes did not stop');
  }

  private nodeDirectory(nodeId: number): string {
    return path.join(this.directory, `node-${nodeId}`);
  }

  private dataDirectory(nodeId: number): string {
    return this.plan.dataDirectory?.(nodeId) ?? path.join(this.nodeDirectory(nodeId), 'data');
  }

  private keptDirectory(nodeId: number): string {
    return path.join(this.nodeDirectory(nodeId), 'kept');
  }

  private logFile(nodeId: number): string {
    return path.join(this.directory, 'logs', `node-${nodeId}.log`);
  }
}
