/**
 * The child process and the temporary directory of a test cluster's node.
 *
 * A running node does not keep its parent alive, and ends when its standard input does. It uses no
 * global timer and no HTTP client, which test frameworks replace.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { exitReasonIn } from '../ops/local-cluster/exit-reason.js';
import { inheritedEnvironment } from '../ops/local-cluster/layout.js';

const POLL_MS = 20;
/** About a minute. */
const POLLS_MAX = 3_000;

/** Each is `host:port`. */
export interface NodeAddresses {
  readonly client: string;
  readonly http: string;
  readonly peer: string;
}

const running = new Set<NodeProcess>();

function discardAll(): void {
  for (const node of running) node.discard();
}

export class NodeProcess {
  readonly directory = mkdtempSync(path.join(tmpdir(), 'holdfast-'));
  readonly tls: { readonly ca: string } | false = false;
  private readonly logFile = path.join(this.directory, 'node.log');
  private readonly child: ChildProcess;
  private readonly ended: Promise<void>;
  /** How the process ended; '' while it runs. */
  private end = '';
  /** The last error of a readiness probe, in parentheses; '' if there was none. */
  private probeFault = '';

  constructor(
    readonly addresses: NodeAddresses,
    flags: readonly string[],
    hasTls: boolean,
    /** A node whose certificate this one shares. */
    first?: NodeProcess,
  ) {
    const { client, http, peer } = addresses;
    const program = fileURLToPath(new URL('../cli/main.js', import.meta.url));
    const argv = [
      program,
      ...['serve', '--node-id=1', `--data=${path.join(this.directory, 'data')}`, '--bootstrap'],
      ...[`--client=${client}`, `--clients=1=${client}`, `--peer=${peer}`, `--peers=1=${peer}`],
      ...[`--http=${http}`, '--no-ballast', '--unsafe-storage', '--until-stdin-ends', ...flags],
    ];
    if (hasTls) {
      // A process of its own keeps the X.509 library and its globals out of the application.
      const certs = path.join((first ?? this).directory, 'certs');
      const init = ['certs', 'init', `--dir=${certs}`, '--node=1=127.0.0.1,localhost'];
      if (first === undefined)
        execFileSync(process.execPath, [program, ...init], { stdio: 'pipe' });
      const [ca, node] = [path.join(certs, 'ca.crt'), path.join(certs, 'node-1')];
      argv.push(
        `--tls-ca=${ca}`,
        `--tls-cert=${node}.crt`,
        `--tls-key=${node}.key`,
        '--tls-required',
      );
      this.tls = { ca: readFileSync(ca, 'utf8') };
    }
    const log = openSync(this.logFile, 'a');
    // The application's tracing variables are not meant for this node.
    const env = { ...inheritedEnvironment(), OTEL_SDK_DISABLED: 'true' };
    this.child = spawn(process.execPath, argv, { stdio: ['pipe', log, log], env });
    closeSync(log);
    this.ended = new Promise((resolve) => {
      const onEnd = (how: string): void => {
        this.end = how;
        resolve();
      };
      this.child.on('error', (error) => onEnd(error.message));
      this.child.on('exit', (status, signal) => onEnd(signal ?? `exit status ${status}`));
    });
    this.child.unref();
    (this.child.stdin as Socket | null)?.unref();
    if (running.size === 0) process.on('exit', discardAll);
    running.add(this);
  }

  /** Resolves when the node is the leader and serves. */
  async ready(): Promise<void> {
    for (let poll = 0; poll < POLLS_MAX && this.end === ''; poll += 1) {
      // The log line proves that the HTTP port is this node's, not that of another process.
      const isListening = readFileSync(this.logFile, 'utf8').includes('"serving"');
      if (isListening && (await this.isReady())) return;
      await delay(POLL_MS);
    }
    const late = `it was not ready after a minute${this.probeFault}`;
    const reason = exitReasonIn(this.logFile, 0) || this.end || late;
    throw new Error(`startCluster: the node did not start: ${reason}`);
  }

  async stop(): Promise<void> {
    this.child.ref();
    // The data is deleted, so there is nothing to shut down gracefully for.
    this.child.kill('SIGKILL');
    await this.ended;
    this.discard();
  }

  /** Like stop, but it does not wait for the process. */
  discard(): void {
    this.child.kill('SIGKILL');
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
    running.delete(this);
    if (running.size === 0) process.off('exit', discardAll);
  }

  private isReady(): Promise<boolean> {
    const { http } = this.addresses;
    const [host = '', port] = http.split(':');
    return new Promise((resolve) => {
      let answer = '';
      const socket = new Socket().setEncoding('latin1');
      socket.on('data', (text: string) => {
        answer += text;
      });
      socket.on('error', ({ message }) => {
        this.probeFault = ` (${message})`;
      });
      socket.on('close', () => resolve(answer.startsWith('HTTP/1.1 200 ')));
      socket.connect(Number(port), host);
      socket.write(`GET /readyz HTTP/1.1\r\nHost: ${http}\r\nConnection: close\r\n\r\n`);
    });
  }
}
