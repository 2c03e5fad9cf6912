/** Finds the programs that the `languages` profile needs, and builds its Go workers. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { projectFile } from '../../test/repo/paths.js';
import { say } from '../meters/window.js';
import { Etcd } from '../peers/etcd.js';
import { firstLine } from '../peers/peer.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import type { Language, Service } from './plan.js';

/** Only Debian's own interpreter finds Debian's Python packages. */
const PYTHON = '/usr/bin/python3';
const DEBIAN_GOPATH = '/usr/share/gocode';
const ETCD3_VERSION = 'import etcd3; print("python-etcd3", etcd3.__version__)';

/** A description of what each Debian package provides, or null if that is missing. */
type Installed = Readonly<Record<string, string | null>>;

function findInstalled(): Installed {
  const concurrency = 'go.etcd.io/etcd/clientv3/concurrency';
  const hasConcurrency = existsSync(path.join(DEBIAN_GOPATH, 'src', concurrency));
  return {
    'etcd-server': new Etcd().version(),
    python3: firstLine(PYTHON, '--version'),
    'python3-etcd3': firstLine(PYTHON, '-c', ETCD3_VERSION),
    'golang-go': firstLine('go', 'env', 'GOVERSION'),
    'golang-etcd-server-dev': hasConcurrency ? concurrency : null,
  };
}

/** Returns the versions for the report. Throws UsageError, which names all that is missing. */
export function requirePrograms(installed = findInstalled()): string[] {
  const missing = Object.keys(installed).filter((name) => installed[name] === null);
  if (missing.length === 0) return Object.values(installed) as string[];
  throw new UsageError(
    'The profile languages needs programs that are not installed. ' +
      `On Debian, run: apt-get install ${missing.join(' ')}`,
    EXIT_UNAVAILABLE,
  );
}

function goWorker(service: Service): string {
  return path.join(tmpdir(), `go-worker-${service}`);
}

/** Builds into the benchmark's scratch directory, and downloads nothing. Throws UsageError. */
export function buildGoWorker(service: Service): void {
  say(`building the Go worker for ${service}`);
  // Debian installs Go libraries as a GOPATH, not as modules.
  const mode = service === 'etcd' ? { GO111MODULE: 'off', GOPATH: DEBIAN_GOPATH } : {};
  const words = ['build', '-buildvcs=false', '-tags', service, '-o', goWorker(service)];
  const { status, stderr, error } = spawnSync('go', words, {
    cwd: projectFile('loadtest/languages/go'),
    env: { ...process.env, GOPROXY: 'off', CGO_ENABLED: '0', ...mode },
    encoding: 'utf8',
  });
  if (status === 0) return;
  const why = error?.message ?? stderr;
  throw new UsageError(`The Go worker for ${service} does not build: ${why}`, EXIT_UNAVAILABLE);
}

/** A worker's program and first arguments. */
export function workerCommand(language: Language, service: Service): string[] {
  if (language.key === 'go') return [goWorker(service)];
  const modules = `PYTHONPATH=${projectFile('src/clients/python')}`;
  return ['env', modules, PYTHON, '-B', projectFile('loadtest/languages/worker.py'), service];
}
