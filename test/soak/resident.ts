/**
 * Runs the long-lived process of each client, from residents/. Such a process holds one lease and
 * stands by in one election all the time. It churns locks and watches, and prints its counts each
 * second as a line of JSON. When its standard input ends, it exits with 0 if it wins that election
 * and still has its lease.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { clientSources, compileJava } from '../../loadtest/java/programs.js';
import type { Teardown } from '../clients/teardown.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import { GO_ENVIRONMENT } from '../integration/clients/go-environment.js';
import { javaHome } from '../repo/java.js';
import { compiledFile, projectFile, projectRoot } from '../repo/paths.js';
import { leakEnvironment } from './leaks.js';
import type { SoakCluster } from './soak-cluster.js';
import type { Subject } from './usage.js';

export interface ResidentCounts {
  /** Acquires and releases that succeeded. */
  operations: number;
  watches: number;
  failures: number;
}

export const RESIDENTS = ['TypeScript', 'Python', 'Go', 'Java'] as const;

const START_MS_MAX = 60_000;
const STOP_MS_MAX = 120_000;
/** A JVM's size says little about its heap, so that is fixed and small, and a leak ends the JVM. */
const JVM_FLAGS = [
  '-Xms24m',
  '-Xmx24m',
  '-XX:+AlwaysPreTouch',
  '-XX:+ExitOnOutOfMemoryError',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
];
const run = promisify(execFile);

export class Resident implements Subject {
  counts: ResidentCounts = { operations: 0, watches: 0, failures: 0 };
  readonly pid: number;
  private readonly exited: Promise<unknown[]>;

  private constructor(
    readonly name: string,
    private readonly child: ChildProcess,
  ) {
    this.pid = child.pid ?? 0;
    this.exited = once(child, 'close');
    createInterface(child.stdout as Readable).on('line', (line) => {
      this.counts = JSON.parse(line);
    });
  }

  /** `rate` is that of the TypeScript client, which carries most of the load. */
  static async startAll(end: Teardown, soak: SoakCluster, rate: number, isLeaking: boolean) {
    const { cluster } = soak;
    const go = path.join(end.directory(), 'resident');
    const cwd = projectFile('test/soak/residents/go');
    await run('go', ['build', '-o', go], { cwd, env: { ...process.env, ...GO_ENVIRONMENT } });
    const classes = end.directory();
    const source = projectFile('test/soak/residents/java/Resident.java');
    await compileJava([source, ...clientSources(projectRoot)], classes, classes);
    // A version manager's shim would be measured in place of the interpreter.
    const python = (await run('python3', ['-c', 'import sys; print(sys.executable)'])).stdout;
    const env = {
      ...process.env,
      HOLDFAST_ENDPOINTS: cluster.endpointList,
      HOLDFAST_HTTP_ENDPOINTS: cluster.nodeIds.map((nodeId) => cluster.httpUrl(nodeId)).join(),
      HOLDFAST_TLS_CA: soak.caFile,
      PYTHONPATH: projectFile('src/clients/python'),
      ...leakEnvironment(isLeaking ? 'memory' : undefined),
    };
    const commands: Record<(typeof RESIDENTS)[number], string[]> = {
      TypeScript: [process.execPath, compiledFile('test/soak/residents/typescript.ts'), `${rate}`],
      Python: [python.trim(), '-B', projectFile('test/soak/residents/python.py')],
      Go: [go],
      Java: [path.join(javaHome(), 'bin/java'), ...JVM_FLAGS, '-cp', classes, 'soak.Resident'],
    };
    const residents = Object.entries(commands).map(([name, [file = '', ...words]]) => {
      const all = [...words, soak.tokenFile];
      const child = spawn(file, all, { env, stdio: ['pipe', 'pipe', 'inherit'] });
      child.stdin.on('error', () => undefined);
      end.teardown(() => child.kill('SIGKILL'));
      return new Resident(name, child);
    });
    const areWorking = () => residents.every(({ counts }) => counts.operations > 0);
    await waitFor('the clients to work', areWorking, START_MS_MAX);
    return residents;
  }

  /** Resolves with what went wrong, a line each. */
  async stop(): Promise<string[]> {
    this.child.stdin?.end();
    const timer = setTimeout(() => this.child.kill('SIGKILL'), STOP_MS_MAX);
    const [status, signal] = await this.exited;
    clearTimeout(timer);
    if (status === 0) return [];
    return [`${this.name}: it lost its lease, was not elected, or failed (${signal ?? status})`];
  }
}
