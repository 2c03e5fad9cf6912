/**
 * Runs real nodes for tests, as child processes on reserved ports with scratch data directories.
 * Their output is printed if the test fails, and close() ends them. Waits poll the status request
 * and never sleep for a fixed time.
 *
 *     const cluster = await Cluster.start({ test: t });
 *     const leader = await cluster.leader();
 *     await cluster.kill(leader);
 *     await cluster.restart(leader);
 */

import { type ChildProcess, spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TlsTexts } from '../../../src/client/connection/tls-source.js';
import { issueInto, tlsArguments } from '../../../src/ops/certificates/certificate-directory.js';
import type { CommandCredentials } from '../../../src/ops/cluster/credentials.js';
import { type NodeStatus, readStatus } from '../../../src/ops/cluster/node-status.js';
import {
  clientAddresses,
  type LocalNode,
  NODE_ENVIRONMENT,
  NODE_FLAGS,
  serveArguments,
} from '../../../src/ops/local-cluster/layout.js';
import type { Settings } from '../../../src/schema/settings.js';
import { brokenLinks } from '../../../src/views/tolerance.js';
import { formatEndpoint } from '../../../src/wire/client/transport.js';
import { compiledFile } from '../../repo/paths.js';
import { isFull } from '../acceptance/size.js';
import { reservePorts } from './ports.js';
import { stateOf } from './process-state.js';
import { steadyLeaderEnvironment } from './steady-leader.js';
import { Hopeless, waitFor } from './wait-for.js';

/** What the harness uses of a tap test, to close the cluster and print logs if it failed. */
export interface HarnessTest {
  teardown(close: () => Promise<void>): unknown;
  passing(): boolean;
}

export interface ClusterOptions {
  /** How many nodes, 5 by default. */
  readonly nodes?: number;
  /** Replicated settings instead of the defaults, such as { leaseTtlMsLeast: 100 }. */
  readonly settings?: Partial<Settings>;
  /** More environment for one node, at each of its starts. */
  readonly nodeEnvironment?: (nodeId: number) => Record<string, string>;
  /** More flags for Node itself; they win over those of a local cluster. */
  readonly nodeFlags?: readonly string[];
  /** Extra `serve` arguments for one node, at each of its starts. */
  readonly nodeArguments?: (nodeId: number) => readonly string[];
  /** Closes the cluster at the end of this test, and prints the nodes' logs if it failed. */
  readonly test?: HarnessTest;
  /** Returns when a leader serves; false: as soon as the processes are started. */
  readonly waitsForLeader?: boolean;
  /** Address of a node, when it has one of its own (a network namespace); else loopback. */
  readonly nodeHost?: (nodeId: number) => string;
  /** A prefix for the node's command, for example to enter its network namespace. */
  readonly nodePrefix?: (nodeId: number) => readonly string[];
  /** Called with the directory of each node before its first start: a disk may be mounted there. */
  readonly prepareDirectory?: (nodeId: number, directory: string) => void;
  /** Compiled program of a node instead of the product's: an image with some source changed. */
  readonly nodeProgram?: (nodeId: number) => string;
  /** Log level of the nodes, info by default. */
  readonly logLevel?: string;
  /** Source maps cost heap and start-up time. Off by default with `test`, except in full size. */
  readonly hasSourceMaps?: boolean;
  /**
   * True: the leader changes only when a process ends or is stopped, or by a transfer, however busy
   * the machine is (steady-leader.ts). The default is true with `test`, except in the full size.
   */
  readonly hasSteadyLeader?: boolean;
  /** False: --no-ballast, which saves disk space. The default with `test`, except in full size. */
  readonly hasBallast?: boolean;
  /** False: the nodes open no HTTP port. */
  readonly hasHttp?: boolean;
  /** Gives the nodes certificates from `certsDirectory`. `required` adds --tls-required. */
  readonly tls?: 'optional' | 'required';
}

/** A node that waits to be added, with the values that `holdfast member add` needs. */
export interface Joining {
  readonly nodeId: number;
  readonly disk: string;
  readonly peer: string;
  readonly client: string;
}

/** A poll gives up on a silent node after this long, and asks again in its next round. */
const POLL_TIMEOUT_MS = 2_000;
/** A single status request fails after this long: the node hangs. */
const STATUS_TIMEOUT_MS = 30_000;
/** Printed of each node's output when a test failed. */
const OUTPUT_TAIL_BYTES = 8_000;
/** Time allowed for a node to start, even on a busy machine. */
const START_MS_MAX = 90_000;
/** A cluster that has no leader this long after its start hangs. */
export const CLUSTER_START_MS_MAX = 120_000;
/** An orderly stop takes at most this long in a test. */
const STOP_MS_MAX = 15_000;

/** One node: its addresses and data directory, and its process while it runs. */
class HarnessNode {
  child: ChildProcess | null = null;
  /** Exit status or signal of the last process, '' before the first ended. */
  lastEnd = '';

  constructor(
    public place: LocalNode,
    readonly outputFile: string,
    private readonly credentials: () => CommandCredentials,
  ) {}

  get isRunning(): boolean {
    return this.child !== null;
  }

  get isStopped(): boolean {
    return this.child?.pid !== undefined && stateOf(this.child.pid) === 'T';
  }

  poll(timeoutMs = POLL_TIMEOUT_MS): Promise<NodeStatus> {
    return readStatus(this.place.client, timeoutMs, undefined, this.credentials());
  }
}

export class Cluster {
  /** The cluster's directory: node-1 … and their output. */
  readonly directory: string;
  /** For connect(). The harness asks for statuses with them, so a test may add a token. */
  credentials: Omit<CommandCredentials, 'tls'> & { readonly tls?: TlsTexts } = {};
  private nodes: HarnessNode[] = [];
  private isClosed = false;

  private constructor(private readonly options: ClusterOptions) {
    this.directory = mkdtempSync(path.join(tmpdir(), 'holdfast-test-'));
  }

  /** Starts and bootstraps a cluster; resolves when a leader serves and every node follows it. */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(options);
    options.test?.teardown(() => cluster.close());
    try {
      await cluster.startAll();
    } catch (error) {
      cluster.printOutput();
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  get nodeIds(): number[] {
    return this.nodes.map((node) => node.place.nodeId);
  }

  /** Ids of the nodes whose process runs (a stopped one included). */
  get runningIds(): number[] {
    return this.nodes.filter((node) => node.isRunning).map((node) => node.place.nodeId);
  }

  /** `host:port` of every client port, in order of node ids. */
  get endpoints(): string[] {
    return this.nodes.map((node) => formatEndpoint(node.place.client));
  }

  /** The same as one text, as HOLDFAST_ENDPOINTS and --endpoints take it. */
  get endpointList(): string {
    return clientAddresses(this.nodes.map((node) => node.place));
  }

  endpoint(nodeId: number): string {
    return formatEndpoint(this.node(nodeId).place.client);
  }

  /** `http://host:port` of a node's HTTP port. */
  httpUrl(nodeId: number): string {
    const scheme = this.options.tls === undefined ? 'http' : 'https';
    return `${scheme}://${formatEndpoint(this.node(nodeId).place.http)}`;
  }

  peerEndpoint(nodeId: number): string {
    return formatEndpoint(this.node(nodeId).place.peer);
  }

  /** Has ca.crt, node-1.crt, node-1.key and so on, after issueCertificates. */
  get certsDirectory(): string {
    return path.join(this.directory, 'certs');
  }

  /** Creates or renews the certificates of these nodes, and the CA if there is none. */
  async issueCertificates(nodeIds: readonly number[] = this.nodeIds): Promise<{ ca: string }> {
    const directory = this.certsDirectory;
    const subjects = nodeIds.map((nodeId) => ({
      nodeId,
      hosts: [this.node(nodeId).place.client.host],
    }));
    await issueInto({
      directory,
      subjects,
      isNewAuthority: !existsSync(directory),
      replaces: true,
    });
    return { ca: readFileSync(path.join(directory, 'ca.crt'), 'utf8') };
  }

  dataDirectory(nodeId: number): string {
    return this.node(nodeId).place.dataDirectory;
  }

  /** Process id of a running node. */
  pid(nodeId: number): number {
    const pid = this.node(nodeId).child?.pid;
    if (pid === undefined) throw new Error(`node ${nodeId} does not run`);
    return pid;
  }

  /** Everything that a node has written so far, over all its starts. */
  output(nodeId: number): string {
    const { outputFile } = this.node(nodeId);
    return existsSync(outputFile) ? readFileSync(outputFile, 'utf8') : '';
  }

  /** How the last process of a node ended: 'status 78', 'SIGKILL', '' when none did. */
  lastEnd(nodeId: number): string {
    return this.node(nodeId).lastEnd;
  }

  /** A node's status. Rejects if the node is down, stopped or hung. */
  status(nodeId: number): Promise<NodeStatus> {
    const node = this.node(nodeId);
    return node.poll(node.isStopped ? POLL_TIMEOUT_MS : STATUS_TIMEOUT_MS);
  }

  /** Waits until a running node serves and a majority follows it; resolves with its id. */
  async leader(timeoutMs = 30_000): Promise<number> {
    const found = await waitFor('a leader that a majority follows', () => this.look(), timeoutMs);
    return found;
  }

  /** Waits for a leader; resolves with the id of a running node that is not the leader. */
  async follower(): Promise<number> {
    const leader = await this.leader();
    const follower = this.runningIds.find((nodeId) => nodeId !== leader);
    if (follower === undefined) throw new Error(`only the leader, node ${leader}, is running`);
    return follower;
  }

  /** Waits until some node other than `nodeId` leads. */
  async leaderOtherThan(nodeId: number, timeoutMs = 30_000): Promise<number> {
    return waitFor(
      `a leader other than node ${nodeId}`,
      async () => {
        const leader = await this.look();
        return leader === nodeId ? null : leader;
      },
      timeoutMs,
    );
  }

  /** Waits until every running node has caught up with the leader and reports the same digest. */
  async settled(timeoutMs = 30_000): Promise<NodeStatus[]> {
    return waitFor(
      'all nodes to agree',
      async () => {
        const all = await Promise.all(this.runningIds.map((nodeId) => this.status(nodeId)));
        const first = all[0];
        const isSame = (status: NodeStatus): boolean =>
          status.appliedIndex === first?.appliedIndex && status.digest === first.digest;
        return all.every(isSame) ? all : null;
      },
      timeoutMs,
    );
  }

  /** Ends a node by SIGKILL; resolves when it is gone. */
  async kill(nodeId: number): Promise<void> {
    await this.endNode(this.node(nodeId), 'SIGKILL');
  }

  /** Stops a node gracefully with SIGTERM; resolves with how it ended. */
  async terminate(nodeId: number): Promise<string> {
    await this.endNode(this.node(nodeId), 'SIGTERM');
    return this.lastEnd(nodeId);
  }

  /** Suspends a node (SIGSTOP); resolves when it stands still. */
  async stop(nodeId: number): Promise<void> {
    const pid = this.pid(nodeId);
    process.kill(pid, 'SIGSTOP');
    await waitFor(`node ${nodeId} to stop`, () => stateOf(pid) === 'T');
  }

  /** Lets a suspended node go on (SIGCONT). */
  async cont(nodeId: number): Promise<void> {
    const pid = this.pid(nodeId);
    process.kill(pid, 'SIGCONT');
    await waitFor(`node ${nodeId} to go on`, () => stateOf(pid) !== 'T');
  }

  /** Starts a node again (ends it first if it runs); resolves when it answers a status request. */
  async restart(nodeId: number): Promise<void> {
    const node = this.node(nodeId);
    if (node.isRunning) await this.endNode(node, 'SIGKILL');
    this.launch(node, false);
    const isUp = (): Promise<NodeStatus> => {
      if (!node.isRunning) throw new Hopeless(`node ${nodeId} ended: ${node.lastEnd}`);
      return node.poll();
    };
    await waitFor(`node ${nodeId} to answer`, isUp, START_MS_MAX);
  }

  /** Starts a node's process and does not wait for it. */
  launchOnly(nodeId: number, isBootstrap = false): void {
    this.launch(this.node(nodeId), isBootstrap);
  }

  /** Starts a node that waits to be added. Resolves with the values needed to add it. */
  async join(nodeId: number, timeoutMs?: number): Promise<Joining> {
    const known = this.nodes.find((node) => node.place.nodeId === nodeId);
    if (known === undefined) {
      const [client, http, peer] = await reservePorts(3);
      this.nodes.push(this.newNode(nodeId, [client ?? 0, http ?? 0, peer ?? 0]));
      if (this.options.tls !== undefined) await this.issueCertificates([nodeId]);
    }
    const node = this.node(nodeId);
    const before = this.output(nodeId).length;
    this.launch(node, false, ['--join']);
    const loggedDisk = () => {
      if (!node.isRunning) throw new Hopeless(`node ${nodeId} ended: ${node.lastEnd}`);
      const text = this.output(nodeId).slice(before);
      const said = /waiting to be added: .*--disk ([0-9a-f]{32})/.exec(text);
      return said?.[1] ?? null;
    };
    const disk = await waitFor(`node ${nodeId} to wait for its being added`, loggedDisk, timeoutMs);
    const { peer, client } = node.place;
    return { nodeId, disk, peer: formatEndpoint(peer), client: formatEndpoint(client) };
  }

  /** Gives a node that is down new ports. Nodes that start from now on have them in their flags. */
  async move(nodeId: number): Promise<void> {
    const node = this.node(nodeId);
    const ports = await reservePorts(3);
    const at = (index: number) => ({ host: node.place.peer.host, port: ports[index] ?? 0 });
    node.place = { ...node.place, client: at(0), http: at(1), peer: at(2) };
  }

  /** Restarts all nodes so that one serves clients, but neither reaches a peer nor is reached. */
  async cutOff(nodeId: number): Promise<void> {
    for (const each of this.runningIds) await this.kill(each);
    const apart = this.node(nodeId);
    const { place } = apart;
    const movePeerPort = async (node: HarnessNode) => {
      const [port = 0] = await reservePorts(1);
      node.place = { ...node.place, peer: { ...node.place.peer, port } };
    };
    await movePeerPort(apart);
    await this.restart(nodeId);
    apart.place = place;
    const others = this.nodes.filter((node) => node !== apart);
    for (const node of others) await movePeerPort(node);
    for (const node of others) await this.restart(node.place.nodeId);
  }

  /** Exchanges the addresses of two nodes that are down. */
  swapAddresses(leftId: number, rightId: number): void {
    const [left, right] = [this.node(leftId), this.node(rightId)];
    const at = (own: LocalNode, { client, http, peer }: LocalNode) => ({
      ...own,
      client,
      http,
      peer,
    });
    [left.place, right.place] = [at(left.place, right.place), at(right.place, left.place)];
  }

  /** Stops a removed member and ignores it from now on. */
  async forget(nodeId: number): Promise<void> {
    await this.endNode(this.node(nodeId), 'SIGKILL');
    this.nodes = this.nodes.filter((node) => node.place.nodeId !== nodeId);
  }

  /** Waits until a node's process has ended by itself; resolves with how. */
  async ended(nodeId: number): Promise<string> {
    const node = this.node(nodeId);
    await waitFor(`node ${nodeId} to end`, () => !node.isRunning);
    return node.lastEnd;
  }

  /** Ends every process and removes the directory. Idempotent. */
  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    if (this.options.test !== undefined && !this.options.test.passing()) this.printOutput();
    await Promise.all(this.nodes.map((node) => this.endNode(node, 'SIGKILL')));
    rmSync(this.directory, { recursive: true, force: true });
  }

  private node(nodeId: number): HarnessNode {
    const node = this.nodes.find((candidate) => candidate.place.nodeId === nodeId);
    if (node === undefined) throw new Error(`no node ${nodeId}, there are ${this.nodeIds}`);
    return node;
  }

  private async startAll(): Promise<void> {
    await this.place();
    if (this.options.tls !== undefined) this.credentials = { tls: await this.issueCertificates() };
    for (const node of this.nodes) this.launch(node, node.place.nodeId === 1);
    if (this.options.waitsForLeader === false) return;
    await waitFor(
      'the cluster to found itself and elect',
      () => this.lookAtStart(),
      CLUSTER_START_MS_MAX,
    );
  }

  /** Looks for a leader that all follow, and fails at once when a node has ended. */
  private async lookAtStart(): Promise<number | null> {
    const ended = this.nodes.find((node) => !node.isRunning);
    if (ended !== undefined) {
      throw new Hopeless(`node ${ended.place.nodeId} ended at the start: ${ended.lastEnd}`);
    }
    const all = await Promise.all(this.nodes.map((node) => node.poll()));
    const leader = all.find(({ isServing }) => isServing)?.nodeId ?? null;
    const isLinked =
      brokenLinks(all).length === 0 && all.every(({ counters }) => !counters['stalled']);
    return isLinked && all.every((each) => each.leaderId === leader && each.appliedIndex > 0)
      ? leader
      : null;
  }

  private async place(): Promise<void> {
    const count = this.options.nodes ?? 5;
    const ports = await reservePorts(3 * count);
    this.nodes = Array.from({ length: count }, (_, at) => {
      return this.newNode(at + 1, ports.slice(3 * at, 3 * at + 3));
    });
  }

  private newNode(nodeId: number, ports: readonly number[]): HarnessNode {
    const directory = path.join(this.directory, `node-${nodeId}`);
    mkdirSync(directory, { recursive: true });
    this.options.prepareDirectory?.(nodeId, directory);
    const host = this.options.nodeHost?.(nodeId) ?? '127.0.0.1';
    const place: LocalNode = {
      nodeId,
      dataDirectory: path.join(directory, 'data'),
      client: { host, port: ports[0] ?? 0 },
      http: { host, port: ports[1] ?? 0 },
      peer: { host, port: ports[2] ?? 0 },
    };
    return new HarnessNode(place, path.join(directory, 'output.log'), () => this.credentials);
  }

  private launch(node: HarnessNode, isBootstrap: boolean, more: readonly string[] = []): void {
    if (node.isRunning) throw new Error(`node ${node.place.nodeId} runs already`);
    if (this.isClosed) throw new Error('the cluster is closed');
    const isQuick = this.options.test !== undefined && !isFull;
    const {
      hasSourceMaps = !isQuick,
      hasSteadyLeader = isQuick,
      hasBallast = !isQuick,
    } = this.options;
    const { nodeId } = node.place;
    const words = serveArguments(
      this.nodes.map((each) => each.place),
      node.place,
      isBootstrap,
    );
    for (const [name, value] of Object.entries(this.options.settings ?? {})) {
      words.push('--setting', `${name}=${value}`);
    }
    if (this.options.hasHttp === false) words.splice(words.indexOf('--http'), 2);
    if (this.options.tls !== undefined) words.push(...tlsArguments(this.certsDirectory, nodeId));
    if (this.options.tls === 'required') words.push('--tls-required');
    if (!hasBallast) words.push('--no-ballast');
    words.push('--log-level', this.options.logLevel ?? 'info');
    // Naming the engine saves each start the probe. The tests of `dev` and of packages use `auto`.
    const engine = process.env['HOLDFAST_TEST_HTTP_ENGINE'] ?? 'node';
    if (this.options.test !== undefined && this.options.hasHttp !== false)
      words.push('--http-engine', engine);
    // An older build, which a test names as `nodeProgram`, does not know this flag.
    const threads = process.env['HOLDFAST_TEST_IO_THREADS'];
    if (threads !== undefined && this.options.nodeProgram?.(nodeId) === undefined)
      words.push('--io-threads', threads);
    words.push(...(this.options.nodeArguments?.(nodeId) ?? []), ...more);
    const output = openSync(node.outputFile, 'a');
    const script = this.options.nodeProgram?.(nodeId) ?? compiledFile('src/cli/main.ts');
    const prefix = this.options.nodePrefix?.(nodeId) ?? [];
    const maps = hasSourceMaps ? ['--enable-source-maps'] : [];
    const flags = [...NODE_FLAGS, ...(this.options.nodeFlags ?? []), ...maps];
    const start = [process.execPath, ...flags, script];
    const [command = '', ...rest] = [...prefix, ...start, ...words];
    const steady = hasSteadyLeader ? steadyLeaderEnvironment(this.directory) : {};
    const environment = {
      ...NODE_ENVIRONMENT,
      ...steady,
      // An older build would refuse the flag.
      ...(this.options.nodeHost && { HOLDFAST_INSECURE: 'true' }),
      ...this.options.nodeEnvironment?.(nodeId),
    };
    const child = spawn(command, rest, {
      stdio: ['pipe', output, output],
      env: { ...process.env, ...environment },
    });
    closeSync(output);
    child.stdin?.on('error', () => undefined);
    child.once('exit', (status, signal) => {
      node.lastEnd = signal ?? `status ${status}`;
      node.child = null;
    });
    node.child = child;
  }

  private async endNode(node: HarnessNode, signal: NodeJS.Signals): Promise<void> {
    const { child } = node;
    if (child === null) return;
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    child.kill(signal);
    if (signal !== 'SIGKILL') {
      const late = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
      await gone;
      clearTimeout(late);
    }
    await gone;
  }

  /** The leader's id, if a majority of all nodes agree on it and its term. */
  private async look(): Promise<number | null> {
    const running = this.nodes.filter((node) => node.isRunning && !node.isStopped);
    const answers = await Promise.allSettled(running.map((node) => node.poll()));
    const statuses: NodeStatus[] = [];
    for (const answer of answers) if (answer.status === 'fulfilled') statuses.push(answer.value);
    const leaders = statuses.filter((status) => status.role === 'leader');
    leaders.sort((left, right) => right.term - left.term);
    const leader = leaders[0];
    if (leader === undefined || !leader.isServing) return null;
    const followers = statuses.filter(
      (status) => status.term === leader.term && status.leaderId === leader.nodeId,
    );
    return followers.length * 2 > this.nodes.length ? leader.nodeId : null;
  }

  private printOutput(): void {
    for (const node of this.nodes) {
      const tail = this.output(node.place.nodeId).slice(-OUTPUT_TAIL_BYTES);
      const end = node.lastEnd === '' ? '' : ` (last end: ${node.lastEnd})`;
      console.error(`--- output of node ${node.place.nodeId}${end}\n${tail}`);
    }
  }
}
