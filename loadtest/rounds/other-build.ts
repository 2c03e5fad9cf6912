/**
 * Builds another commit for `--against`, and runs its benchmark. The build uses that commit's own
 * packages and npm scripts, so its source layout does not matter. Builds are cached in dist-test.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { projectRoot } from '../../test/repo/paths.js';
import { isLostRound, LeaderLost, type LostRound } from '../cluster/leader-loss.js';
import { say } from '../meters/window.js';
import type { Report } from '../reports/report.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';

const SHORT_HASH_LENGTH = 7;
const OUTPUT_BYTES_MAX = 64 << 20;
/** How much of a failed step's output is shown. */
const OUTPUT_TAIL_LENGTH = 2_000;

export interface OtherBuild {
  /** The abbreviated hash. */
  readonly commit: string;
  readonly directory: string;
  /** The paths of its `holdfast` command and of its client. */
  readonly command: string;
  readonly client: string;
}

function git(root: string, ...words: string[]): string | null {
  const ran = spawnSync('git', words, { cwd: root, encoding: 'utf8' });
  return ran.status === 0 ? ran.stdout.trim() : null;
}

function resolveCommit(given: string, root: string, flag: string): string {
  if (git(root, 'rev-parse', '--show-toplevel') !== realpathSync(root)) {
    const message = `${flag} needs git and a clone, but this directory has no git history`;
    throw new UsageError(message, EXIT_UNAVAILABLE);
  }
  const hash = git(root, 'rev-parse', '--verify', '--end-of-options', `${given}^{commit}`);
  if (hash !== null && /^[0-9a-f]+$/.test(hash)) return hash;
  const isShallow = git(root, 'rev-parse', '--is-shallow-repository') === 'true';
  const hint = isShallow ? '; it is shallow, so try git fetch --unshallow' : '';
  throw new UsageError(`${flag} ${given}: this clone has no such commit${hint}`);
}

/** The prefix overrides the one that the surrounding `npm run` passes in the environment. */
function npmWords(directory: string, ...words: string[]): string[] {
  return [`--prefix=${directory}`, '--loglevel=error', ...words];
}

/** Builds a commit of the clone at `root`, unless it is cached. Throws UsageError. */
export function buildCommit(
  given: string,
  root: string = projectRoot,
  flag = '--against',
): OtherBuild {
  const hash = resolveCommit(given, root, flag);
  const commit = hash.slice(0, SHORT_HASH_LENGTH);
  const directory = path.join(root, 'dist-test/bench/builds', hash);
  const inside = (name: string): string => path.join(directory, name);
  const command = inside('dist/cli/main.js');
  const build = { commit, directory, command, client: inside('dist/client/index.js') };
  if (existsSync(inside('.complete'))) return build;
  say(`building ${commit} in ${directory}`);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const step = (title: string, program: string, words: readonly string[]): void => {
    const limits = { cwd: directory, encoding: 'utf8', maxBuffer: OUTPUT_BYTES_MAX } as const;
    const ran = spawnSync(program, words, limits);
    if (ran.status === 0) return;
    rmSync(directory, { recursive: true, force: true });
    const output = ran.error?.message ?? `${ran.stdout}${ran.stderr}`.slice(-OUTPUT_TAIL_LENGTH);
    const message = `${flag} ${given}: cannot build ${commit}, because ${title} failed:`;
    throw new UsageError(`${message}\n${output.trim()}`, EXIT_UNAVAILABLE);
  };
  step('git archive', 'git', ['-C', root, 'archive', '-o', inside('sources.tar'), hash]);
  step('tar', 'tar', ['-xf', 'sources.tar']);
  rmSync(inside('sources.tar'));
  step('npm ci', 'npm', npmWords(directory, 'ci', '--include=dev'));
  step('npm run build', 'npm', npmWords(directory, 'run', 'build'));
  // This compiles its benchmark now instead of in the first round.
  step('npm run bench', 'npm', npmWords(directory, 'run', 'bench', '--', '--help'));
  writeFileSync(inside('.complete'), '');
  return build;
}

/** Runs one round of the build's own benchmark, with its own generator. Throws UsageError. */
export function runOwnBenchmark(build: OtherBuild, flags: readonly string[]): Report {
  const { directory, commit } = build;
  const file = path.join(directory, `report-${process.pid}.json`);
  const words = npmWords(directory, 'run', 'bench', '--', ...flags, '--json', file);
  const ran = spawnSync('npm', words, { cwd: directory, stdio: ['ignore', 'ignore', 'inherit'] });
  if (!existsSync(file)) {
    const end = ran.error?.message ?? ran.signal ?? `exit code ${ran.status}`;
    const message = `--against: the benchmark of ${commit} ended without a report (${end})`;
    throw new UsageError(`${message}; its output is above`, EXIT_UNAVAILABLE);
  }
  const report = JSON.parse(readFileSync(file, 'utf8')) as Report | LostRound;
  rmSync(file);
  if (isLostRound(report)) {
    const { leader_lost: loss } = report;
    const kept = path.relative(projectRoot, path.join(directory, loss.directory));
    throw new LeaderLost({ ...loss, directory: kept });
  }
  return { ...report, commit };
}
