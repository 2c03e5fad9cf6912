/**
 * Describes the environment of a measurement: machine, operating system, commit and node flags.
 * Machine load is reported, not corrected for.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import os from 'node:os';
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../src/ops/local-cluster/layout.js';
import { projectRoot } from '../../test/repo/paths.js';

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memory_gib: number;
  readonly kernel: string;
  readonly node: string;
}

const BYTES_PER_GIB = 2 ** 30;

const CPU_FILE = '/proc/cpuinfo';

/** Virtual machines give very different processors one name, so this adds their numbers on x64. */
export function processorOf(name: string, cpuInfo: string): string {
  const [, family, model] = /^cpu family\s*: (\d+)\nmodel\s*: (\d+)$/m.exec(cpuInfo) ?? [];
  return family === undefined ? name : `${name} (family ${family}, model ${model})`;
}

export function readMachine(): Machine {
  const cpuInfo = existsSync(CPU_FILE) ? readFileSync(CPU_FILE, 'utf8') : '';
  return {
    cpu: processorOf(os.cpus()[0]?.model.trim() ?? 'unknown', cpuInfo),
    cores: os.availableParallelism(),
    memory_gib: Math.round(os.totalmem() / BYTES_PER_GIB),
    kernel: os.release(),
    node: process.version,
  };
}

/** Load averages of 1, 5 and 15 minutes: what else the machine was doing. */
export function readLoad(): string {
  return os
    .loadavg()
    .map((value) => value.toFixed(1))
    .join(' ');
}

function git(...words: string[]): string {
  const result = spawnSync('git', words, { cwd: projectRoot, encoding: 'utf8' });
  return result.status === 0 ? result.stdout.trim() : '';
}

/** Publishing results changes these files, which must not mark the next run's code as changed. */
const RESULT_FILES = ['loadtest/publish/results.json', '*.md', 'docs/images'];

/** The commit, with a `+` when other files have changes; 'unknown' outside a clone. */
export function readCommit(): string {
  const commit = git('rev-parse', '--short', 'HEAD');
  if (commit === '') return 'unknown';
  const others = RESULT_FILES.map((file) => `:!${file}`);
  const changes = git('status', '--porcelain', '--untracked-files=no', '--', ...others);
  return changes === '' ? commit : `${commit}+`;
}

/** How the nodes are started beside each other on one machine. */
export function nodeSettings(): string {
  const environment = Object.entries(NODE_ENVIRONMENT).map(([name, value]) => `${name}=${value}`);
  return [...environment, ...NODE_FLAGS].join(' ');
}
