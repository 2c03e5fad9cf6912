/** Finds the programs that the `languages` profile needs, and builds its workers. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { messageOf } from '../../src/collections/error-message.js';
import { toolPath } from '../../test/integration/cluster/programs.js';
import { runGo } from '../../test/repo/go-module.js';
import { projectFile } from '../../test/repo/paths.js';
import { say } from '../meters/window.js';
import { ETCD_ADVICE, Etcd } from '../peers/etcd.js';
import { firstLine } from '../peers/peer.js';
import { Redlock, VALKEY_ADVICE } from '../peers/redlock.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import type { Language, Service } from './plan.js';

export const WORKER_MODULE = 'loadtest/languages/go';
/** Pins etcd's client and server. The go.mod beside it has only Holdfast's client. */
export const ETCD_FLAGS = ['-modfile=etcd.mod', '-tags=etcd'];
/** Only Debian's own interpreter finds Debian's Python packages. */
export const PYTHON = '/usr/bin/python3';
const ETCD3_VERSION = 'import etcd3; print("python-etcd3", etcd3.__version__)';
const REQUIREMENTS = projectFile('loadtest/languages/requirements.txt');

/** The version of each program, or null if it is missing, by the advice on how to get it. */
type Installed = Readonly<Record<string, string | null>>;

function findInstalled(): Installed {
  return {
    [`etcd: ${ETCD_ADVICE}`]: new Etcd().version(),
    [`Valkey: ${VALKEY_ADVICE}`]: new Redlock().version(),
    'Python: apt-get install python3': firstLine(PYTHON, '--version'),
    'python-etcd3: apt-get install python3-etcd3': firstLine(PYTHON, '-c', ETCD3_VERSION),
    'Go: install version 1.26 or later': firstLine(toolPath('go'), 'env', 'GOVERSION'),
  };
}

/** Returns the versions for the report. Throws UsageError, which names all that is missing. */
export function requirePrograms(installed = findInstalled(), profile = 'languages'): string[] {
  const missing = Object.keys(installed).filter((advice) => installed[advice] === null);
  if (missing.length === 0) return Object.values(installed) as string[];
  const lines = [`The profile ${profile} needs programs that are not installed.`, ...missing];
  throw new UsageError(lines.join('\n  '), EXIT_UNAVAILABLE);
}

function goWorker(service: Service): string {
  return path.join(tmpdir(), `go-worker-${service}`);
}

/** Builds into the benchmark's scratch directory. Rejects with UsageError. */
export async function buildGoWorker(service: Service): Promise<void> {
  say(`building the Go worker for ${service}`);
  const flags = service === 'etcd' ? ETCD_FLAGS : [];
  await runGo(WORKER_MODULE, 'build', ...flags, '-o', goWorker(service)).catch((error: unknown) => {
    throw new UsageError(messageOf(error), EXIT_UNAVAILABLE);
  });
}

function redisPyDirectory(): string {
  return path.join(tmpdir(), 'redis-py');
}

/** The pinned packages, such as `redis 8.2.1`. */
export function redisPyVersions(): string[] {
  return readFileSync(REQUIREMENTS, 'utf8').trim().replaceAll('==', ' ').split('\n');
}

/** Installs into the benchmark's scratch directory. Throws UsageError. */
export function installRedisPy(): void {
  say('installing redis-py');
  const words = ['install', '--no-deps', '--target', redisPyDirectory(), '-r', REQUIREMENTS];
  try {
    execFileSync(PYTHON, ['-m', 'pip', ...words], { stdio: 'pipe' });
  } catch (error) {
    throw new UsageError(messageOf(error), EXIT_UNAVAILABLE);
  }
}

const GO_WORKERS = new Map<string, Promise<string>>();

async function buildAgainst(root: string, module: string): Promise<string> {
  const directory = mkdtempSync(path.join(tmpdir(), 'go-worker-'));
  const manifest = readFileSync(projectFile(`${module}/go.mod`), 'utf8');
  const replacement = `=> ${JSON.stringify(path.join(root, 'src/clients/go'))}`;
  writeFileSync(path.join(directory, 'go.mod'), manifest.replace(/=> .*/, replacement));
  const program = path.join(directory, 'go-worker');
  const built = runGo(module, 'build', `-modfile=${directory}/go.mod`, '-o', program);
  await built.catch((error: unknown) => {
    throw new UsageError(messageOf(error), EXIT_UNAVAILABLE);
  });
  return program;
}

/** Builds a Go worker with the client of the checkout `root`, once. Rejects with UsageError. */
export function goWorkerOf(root: string, module = WORKER_MODULE): Promise<string> {
  const key = path.join(root, module);
  if (!GO_WORKERS.has(key)) GO_WORKERS.set(key, buildAgainst(root, module));
  return GO_WORKERS.get(key) as Promise<string>;
}

/** A worker's program and first arguments. */
export function workerCommand(language: Language, service: Service): string[] {
  if (language.key === 'go') return [goWorker(service)];
  const modules = `PYTHONPATH=${projectFile('src/clients/python')}:${redisPyDirectory()}`;
  return ['env', modules, PYTHON, '-B', projectFile('loadtest/languages/worker.py'), service];
}
