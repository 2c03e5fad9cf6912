/** Builds the workers of the `network` profile against the clients of a build, and runs them. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { messageOf } from '../../src/collections/error-message.js';
import { toolPath } from '../../test/integration/cluster/programs.js';
import { runGo } from '../../test/repo/go-module.js';
import { findJdk, javaHome } from '../../test/repo/java.js';
import { compiledFile, projectFile } from '../../test/repo/paths.js';
import { clientSources, compileJava } from '../java/programs.js';
import {
  ETCD_FLAGS,
  goWorkerOf,
  PYTHON,
  requirePrograms,
  WORKER_MODULE,
} from '../languages/programs.js';
import { say } from '../meters/window.js';
import { ETCD_ADVICE, Etcd } from '../peers/etcd.js';
import { firstLine } from '../peers/peer.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import { type ClientName, isEtcd } from './plan.js';
import { Timeline } from './timeline.js';

const OUTPUT_TAIL_LENGTH = 2_000;

/** The program and first arguments of each client's worker. */
export type Commands = ReadonlyMap<ClientName, readonly string[]>;

/** Returns the versions for the report. Throws UsageError, which names all that is missing. */
export function requireNetworkPrograms(
  clients: readonly ClientName[],
  hasHaproxy = false,
): string[] {
  if (process.getuid?.() !== 0 || !existsSync('/dev/net/tun')) {
    const message = 'The profile network needs Linux, /dev/net/tun and root, for its namespaces.';
    throw new UsageError(message, EXIT_UNAVAILABLE);
  }
  const hasEtcd = clients.some(isEtcd);
  const installed = {
    'ip and ss: apt-get install iproute2': firstLine('ip', '-V') && firstLine('ss', '-V'),
    'cc: apt-get install gcc libc6-dev': firstLine('cc', '--version'),
    ...(hasHaproxy && { 'HAProxy: apt-get install haproxy': firstLine('haproxy', '-v') }),
    ...(clients.includes('java') && {
      'a JDK: apt-get install default-jdk-headless': findJdk()
        ? firstLine(path.join(javaHome(), 'bin/java'), '--version')
        : null,
    }),
    ...((clients.includes('go') || hasEtcd) && {
      'Go: install version 1.26 or later': firstLine(toolPath('go'), 'env', 'GOVERSION'),
    }),
    ...(clients.includes('python') && {
      'Python: apt-get install python3': firstLine(PYTHON, '--version'),
    }),
    ...(hasEtcd && { [`etcd: ${ETCD_ADVICE}, or give --clients holdfast`]: new Etcd().version() }),
  };
  return requirePrograms(installed, 'network');
}

async function build(client: ClientName, root: string, directory: string): Promise<string[]> {
  if (client === 'typescript') {
    const script = compiledFile('loadtest/network/typescript-worker.ts');
    return [process.execPath, script, path.join(root, 'dist/client/index.js')];
  }
  if (client === 'python') {
    const paths = [`PYTHONPATH=${root}/src/clients/python`, `PYTHONPYCACHEPREFIX=${directory}`];
    return ['env', ...paths, PYTHON, projectFile('loadtest/languages/network_worker.py')];
  }
  if (client === 'java') {
    const source = projectFile('loadtest/java/NetworkWorker.java');
    await compileJava([source, ...clientSources(root)], directory, directory);
    // The optimising compiler would take CPU time from the nodes for the whole of a scene.
    const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData'];
    return [path.join(javaHome(), 'bin/java'), ...flags, '-cp', directory, 'bench.NetworkWorker'];
  }
  if (!isEtcd(client)) return [await goWorkerOf(root), 'network'];
  const program = path.join(directory, 'etcd-worker');
  await runGo(WORKER_MODULE, 'build', ...ETCD_FLAGS, '-o', program);
  return [program, 'network'];
}

/** `root` is a built checkout. Builds into the scratch directory. Rejects with UsageError. */
export async function buildWorkers(
  clients: readonly ClientName[],
  root: string,
): Promise<Commands> {
  const directory = mkdtempSync(path.join(tmpdir(), 'workers-'));
  const commands = new Map<ClientName, string[]>();
  for (const client of clients) {
    say(`building the worker for ${client}`);
    const command = await build(client, root, directory).catch((error: unknown) => {
      throw new UsageError(messageOf(error), EXIT_UNAVAILABLE);
    });
    commands.set(client, command);
  }
  return commands;
}

export class Worker {
  readonly timeline = new Timeline();
  /** How the process ended, with its last error output; null while it runs. */
  failure: string | null = null;
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly ended: Promise<void>;
  private output = '';

  /** Of this process's environment it gets only PATH, so no proxy or credential applies. */
  constructor(
    readonly client: ClientName,
    readonly host: number,
    [program = '', ...words]: readonly string[],
    environment: Readonly<Record<string, string>>,
  ) {
    const child = spawn(program, words, { env: { PATH: process.env['PATH'], ...environment } });
    this.child = child;
    child.stdin.on('error', () => undefined); // `failure` reports an early exit.
    child.stderr.on('data', (chunk: Buffer) => {
      this.output = (this.output + chunk.toString()).slice(-OUTPUT_TAIL_LENGTH);
    });
    const lines = createInterface({ input: child.stdout });
    lines.on('line', (line) => this.timeline.add(line, performance.now()));
    this.ended = new Promise((resolve) => {
      child.once('close', (status, signal) => {
        const end = signal ?? `exit code ${status}`;
        this.failure = `the worker for ${client} ended (${end})\n${this.output}`.trim();
        resolve();
      });
    });
  }

  wake(): void {
    this.child.stdin.write('\n');
  }

  stop(): Promise<void> {
    this.child.kill('SIGKILL');
    return this.ended;
  }
}
