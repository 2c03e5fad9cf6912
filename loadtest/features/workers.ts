/**
 * The processes that use an interface. A worker gets the endpoints as its last argument, separated
 * by commas. Each line of its input is a `Job`, as `OPERATION MS TEXT NAME…` with tabs in between.
 * A caller for each name then repeats the operation for that time, and at least once. When all have
 * ended, the worker prints their number of cycles. It exits when its input ends, or at any failure.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { formatEndpoint } from '../../src/wire/client/transport.js';
import { javaHome } from '../../test/repo/java.js';
import { compiledFile, projectFile } from '../../test/repo/paths.js';
import type { Target } from '../cluster/target.js';
import { clientSources, compileJava } from '../java/programs.js';
import { goWorkerOf, PYTHON } from '../languages/programs.js';
import { cpuOf, totalUs } from '../meters/gauges.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import type { InterfaceName, Job } from './plan.js';

/** A worker that overruns its job by this much is stuck. */
const OVERRUN_MS_MAX = 120_000;
const OVER_TCP: readonly InterfaceName[] = ['typescript', 'java', 'command'];

async function javaCommand(root: string): Promise<string[]> {
  const classes = mkdtempSync(path.join(tmpdir(), 'java-worker-'));
  const sources = [projectFile('loadtest/java/FeatureWorker.java'), ...clientSources(root)];
  await compileJava(sources, classes, classes);
  return [path.join(javaHome(), 'bin/java'), '-Xmx512m', '-cp', classes, 'bench.FeatureWorker'];
}

/** The worker is this checkout's, and the client or the command is that of `root`. */
async function commandOf(client: InterfaceName, root: string): Promise<string[]> {
  if (client === 'java') return javaCommand(root);
  if (client === 'go' || client === 'go-sequences') {
    return [await goWorkerOf(root, 'loadtest/features/go'), client];
  }
  if (client === 'python' || client === 'asyncio') {
    const modules = `PYTHONPATH=${path.join(root, 'src/clients/python')}`;
    return [
      'env',
      modules,
      PYTHON,
      '-B',
      projectFile('loadtest/features/feature_worker.py'),
      client,
    ];
  }
  return [process.execPath, compiledFile('loadtest/features/node-worker.ts'), client, root];
}

export class Worker {
  private readonly lines: AsyncIterator<string>;

  private constructor(
    private readonly client: InterfaceName,
    private readonly child: ChildProcessByStdio<Writable, Readable, null>,
  ) {
    // Either failure ends the output, which `run` reports.
    child.on('error', () => undefined).stdin.on('error', () => undefined);
    this.lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }

  static async start(
    client: InterfaceName,
    root: string,
    target: Target,
    environment: Readonly<Record<string, string>>,
  ): Promise<Worker> {
    const [program = '', ...words] = await commandOf(client, root);
    const isTcp = OVER_TCP.includes(client);
    words.push((isTcp ? target.endpoints.map(formatEndpoint) : await target.urls()).join());
    const env = { ...process.env, ...environment };
    return new Worker(client, spawn(program, words, { env, stdio: ['pipe', 'pipe', 'inherit'] }));
  }

  /** Includes the commands that it has run. */
  get cpuUs(): number {
    return totalUs(cpuOf(this.child.pid as number, true));
  }

  /** Resolves with the number of cycles. Rejects with UsageError. */
  async run({ operation, ms, text, names }: Job): Promise<number> {
    this.child.stdin.write(`${[operation, Math.round(ms), text, ...names].join('\t')}\n`);
    const late = setTimeout(() => this.child.kill('SIGKILL'), ms + OVERRUN_MS_MAX);
    const { value } = await this.lines.next().finally(() => clearTimeout(late));
    if (Number(value) >= names.length) return Number(value);
    throw new UsageError(`the worker for ${this.client} failed in ${operation}`, EXIT_UNAVAILABLE);
  }

  async close(): Promise<void> {
    this.child.stdin.end();
    await this.lines.next();
  }
}
