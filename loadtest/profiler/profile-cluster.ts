/** Runs a local cluster under load, with its leader under a profiler. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { NodeCall } from '../../src/ops/cluster/node-call.js';
import { findLeader } from '../../src/ops/cluster/node-status.js';
import {
  type LocalNode,
  NODE_ENVIRONMENT,
  NODE_FLAGS,
  serveArguments,
} from '../../src/ops/local-cluster/layout.js';
import { CommandKind } from '../../src/schema/commands.js';
import { compiledFile } from '../../test/repo/paths.js';
import { ClosedLoop } from '../loads/closed-loop.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { Progress, say, sleep } from '../meters/window.js';
import { profileTable } from './profile-table.js';

const CLINIC = 'clinic@13.0.0';
const START_MS_MAX = 180_000;
const END_MS_MAX = 180_000;
const WARM_UP_MS = 3_000;
const MS_PER_S = 1_000;
const TRANSFER_MS_MAX = 10_000;
/** The node that is profiled. */
const PROFILED = 1;

/**
 * Doctor preloads its sampler into every thread, and names the file of samples after the process.
 * The threads would overwrite each other's samples. This runs after the main thread's sampler has
 * opened its file, and gives the later ones another name.
 */
const THREADS_APART = "--import=data:text/javascript,process.env.NODE_CLINIC_DOCTOR_NAME='threads'";

/** The command line that runs node PROFILED under a profiler of this kind. */
function profiler(kind: string, directory: string, words: readonly string[]): string[] {
  const node = [process.execPath, ...NODE_FLAGS];
  if (kind === 'cpu') return [...node, '--cpu-prof', `--cpu-prof-dir=${directory}`, ...words];
  if (kind === 'heap') return [...node, '--heap-prof', `--heap-prof-dir=${directory}`, ...words];
  if (kind === 'doctor') node.push(THREADS_APART);
  const clinic = ['npm', 'exec', '--yes', `--package=${CLINIC}`, '--', 'clinic', kind];
  return [...clinic, '--open=false', '--dest', directory, '--', ...node, ...words];
}

function start(kind: string, directory: string, nodes: readonly LocalNode[]): ChildProcess[] {
  return nodes.map((node) => {
    const isProfiled = node.nodeId === PROFILED;
    const script = compiledFile('src/cli/main.ts');
    const words = [script, ...serveArguments(nodes, node, isProfiled), '--log-level', 'warn'];
    const plain = [process.execPath, ...NODE_FLAGS, ...words];
    const [program = '', ...rest] = isProfiled ? profiler(kind, directory, words) : plain;
    // NO_INSIGHT: without it Clinic.js asks a question and ends.
    const env = { ...process.env, ...NODE_ENVIRONMENT, NO_INSIGHT: '1', NO_UPDATE_NOTIFIER: '1' };
    const child = spawn(program, rest, { stdio: ['pipe', 2, 2], env });
    // It has already exited; the wait for its exit reports that.
    child.stdin?.on('error', () => undefined);
    return child;
  });
}

/** Throws if a node or its profiler has failed. */
function checkExits(children: readonly ChildProcess[]): void {
  for (const [at, { exitCode, signalCode }] of children.entries()) {
    const failure = exitCode || signalCode;
    if (failure) throw new Error(`node ${at + 1} or its profiler ended with ${failure}`);
  }
}

/** Waits for a leader, and hands leadership to the profiled node if another has it. */
async function lead(nodes: readonly LocalNode[], children: ChildProcess[]): Promise<LocalNode> {
  const untilMs = performance.now() + START_MS_MAX;
  const profiled = nodes[PROFILED - 1] as LocalNode;
  while (performance.now() < untilMs) {
    checkExits(children);
    const leader = await findLeader(nodes.map((node) => node.client));
    if (leader === PROFILED) return profiled;
    const other = nodes.find((node) => node.nodeId === leader);
    if (other !== undefined) {
      const call = await NodeCall.open(other.client, TRANSFER_MS_MAX);
      // Refused if the node is behind or the leader has changed; the next poll retries.
      await call.request([CommandKind.Transfer, PROFILED]).catch(() => undefined);
      call.close();
    }
    await sleep(200);
  }
  throw new Error(`node ${PROFILED} does not lead after ${START_MS_MAX} ms`);
}

/** Stops a node gracefully by closing its stdin, because profilers write their output at exit. */
async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  child.stdin?.end();
  const late = setTimeout(() => child.kill('SIGKILL'), END_MS_MAX);
  await gone;
  clearTimeout(late);
}

async function drive(place: LocalNode, seconds: number, inflight: number): Promise<void> {
  const load = new ClosedLoop({
    leader: {
      ...place.client,
      onLost: () => undefined, // an error under load, as any other
    },
    connections: 8,
    inflight,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(seconds),
  });
  await load.open();
  load.start();
  await sleep(WARM_UP_MS);
  load.meter.isRecording = true;
  const progress = new Progress(load.meter, 'profile');
  await sleep(seconds * MS_PER_S);
  progress.stop();
  load.meter.isRecording = false;
  await load.stop();
  await load.close();
  if (load.meter.errors > 0) throw new Error(`${load.meter.errors} errors under load`);
  say(`${Math.round(load.meter.operations / seconds)} ops/s with node ${PROFILED} profiled`);
}

function tell(directory: string): void {
  for (const name of readdirSync(directory).sort()) {
    const file = path.join(directory, name);
    if (name.endsWith('.html')) say(`written: ${file}`);
    if (!/\.(cpu|heap)profile$/.test(name)) continue;
    say(`\nwritten: ${file}`);
    for (const line of profileTable(JSON.parse(readFileSync(file, 'utf8')))) say(line);
  }
}

/** Leaves the results in `directory`. Rejects if the load, a node or the profiler fails. */
export async function profileCluster(
  kind: string,
  directory: string,
  nodes: readonly LocalNode[],
  { seconds, inflight }: { readonly seconds: number; readonly inflight: number },
): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const children = start(kind, directory, nodes);
  try {
    await drive(await lead(nodes, children), seconds, inflight);
  } finally {
    await Promise.all(children.map(end));
    for (const node of nodes) rmSync(node.dataDirectory, { recursive: true, force: true });
  }
  checkExits(children);
  tell(directory);
}
