/**
 * `npm run bench`: drives a cluster with lock operations and reports the results. Starts five nodes
 * in a scratch directory unless --endpoints is given.
 *
 *     npm run bench -- --profile client --rounds 5
 */
import {
  accessSync,
  appendFileSync,
  constants,
  existsSync,
  mkdirSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { loadUws } from '../src/gateway/http/engines/uws-library.js';
import { projectFile } from '../test/repo/paths.js';
import { LeaderLost, type LostRound } from './cluster/leader-loss.js';
import { runFeatures } from './features/feature-rounds.js';
import { helpText } from './help.js';
import { buildClient } from './library/library-load.js';
import { readCommit } from './meters/machine.js';
import { say } from './meters/window.js';
import { runNetwork } from './network/network-rounds.js';
import { type BenchOptions, parseBench } from './options.js';
import { writePages } from './publish/published-files.js';
import { readResults } from './publish/results.js';
import { htmlReport } from './reports/html-report.js';
import { isSound } from './reports/report.js';
import { textReport } from './reports/text-report.js';
import { buildCommit } from './rounds/other-build.js';
import { type Output, type Result, runRounds } from './rounds/rounds.js';
import { useScratchDirectory } from './scratch.js';
import { EXIT_UNAVAILABLE, UsageError } from './usage-error.js';

const PAGES_DIRECTORY = 'dist-test/bench/reports';
const HISTORY_FILE = 'loadtest/history.jsonl';
/** Profiles that run the built TypeScript client. */
const WITH_CLIENT = ['client', 'features', 'java', 'network', 'peers', 'shards'];

/** Fails before the run instead of after it, when minutes of measurements would be lost. */
function checkWritable(flag: string, file: string | null): void {
  if (file === null) return;
  try {
    if (file === '' || (existsSync(file) && statSync(file).isDirectory())) {
      throw new Error('it is not a file name');
    }
    accessSync(existsSync(file) ? file : path.dirname(file), constants.W_OK);
  } catch (error) {
    throw new UsageError(`--${flag} ${file}: cannot write there: ${(error as Error).message}`);
  }
}

function defaultPage({ report }: Output): string {
  mkdirSync(projectFile(PAGES_DIRECTORY), { recursive: true });
  return projectFile(`${PAGES_DIRECTORY}/${report.profile}-${report.at.replaceAll(':', '')}.html`);
}

/** Appends a report to the history, without its longest fields. */
function keep({ report }: Output, note: string): void {
  const line = JSON.stringify({ note, ...report, seconds: undefined, failovers_ms: undefined });
  appendFileSync(projectFile(HISTORY_FILE), `${line}\n`);
}

function outputOf(result: Result): Output {
  const { report, meter } = result;
  const forms = {
    text: textReport(result),
    html: htmlReport(result),
    hgrm: () => meter.total().hgrm(),
  };
  return { report, ...forms, isValid: isSound(report) };
}

function writeJson({ json: file }: BenchOptions, value: object): void {
  const json = `${JSON.stringify(value, null, 2)}\n`;
  if (file === '-') process.stdout.write(json);
  else if (file !== null) writeFileSync(file, json);
}

/** Throws LeaderLost after it has written the loss in place of the report. */
async function measure(options: BenchOptions): Promise<Output> {
  const { network, features, build } = options;
  try {
    if (features) return await runFeatures(options, features);
    return network ? await runNetwork(options, network) : outputOf(await runRounds(options));
  } catch (error) {
    if (error instanceof LeaderLost) {
      const commit = build === null ? readCommit() : buildCommit(build).commit;
      writeJson(options, { commit, leader_lost: error.loss } satisfies LostRound);
    }
    throw error;
  }
}

function output(options: BenchOptions, result: Output): void {
  const page = options.html ?? defaultPage(result);
  const stream = options.json === '-' ? process.stderr : process.stdout;
  stream.write(`${result.text}\nHTML report: ${page}\n`);
  writeJson(options, result.report);
  if (options.hgrm !== null && result.hgrm) writeFileSync(options.hgrm, result.hgrm());
  writeFileSync(page, result.html);
}

async function bench(options: BenchOptions): Promise<number> {
  checkWritable('json', options.json === '-' ? null : options.json);
  checkWritable('html', options.html);
  checkWritable('hgrm', options.hgrm);
  const files = [options.json, options.html, options.hgrm].filter((file) => file !== null);
  if (new Set(files.map((file) => path.resolve(file))).size < files.length) {
    throw new UsageError('--json, --html and --hgrm need different files');
  }
  const uws = options.httpEngine === 'both' || options.httpEngine === 'uws' ? loadUws() : null;
  if (typeof uws === 'string') throw new UsageError(`--http-engine: ${uws}`, EXIT_UNAVAILABLE);
  if (WITH_CLIENT.includes(options.profile)) await buildClient();
  useScratchDirectory();
  const result = await measure(options);
  output(options, result);
  const { isValid } = result;
  if (options.keep !== null && isValid) keep(result, options.keep);
  else if (options.keep !== null) say('not saved: the run is invalid');
  return isValid ? 0 : 1;
}

async function main(words: readonly string[]): Promise<number> {
  const parsed = parseBench(words);
  if (parsed.kind === 'help') process.stdout.write(`${helpText()}\n`);
  else if (parsed.kind === 'report') writePages(readResults());
  else return bench(parsed.options);
  return 0;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exit(error.status); // An abandoned run still has timers and connections.
}
