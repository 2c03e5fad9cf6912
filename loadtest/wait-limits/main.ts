/**
 * `npm run wait-limits`: many callers share one lock, and most of them give up. It compares a limit
 * in the language's own way, a context or `asyncio.timeout`, with the client's option for a wait.
 */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { Command } from 'commander';
import { Teardown } from '../../test/clients/teardown.js';
import { Cluster } from '../../test/cluster/harness/cluster.js';
import { GO_ENVIRONMENT } from '../../test/integration/clients/go-environment.js';
import { projectFile } from '../../test/repo/paths.js';

const LOAD = { callers: 100, slices: 4, 'slice-ms': 2_000, 'limit-ms': 500, 'work-ms': 10 };

const program = new Command('npm run wait-limits --')
  .option('--rounds <n>', 'how often each side runs, in alternating order', Number, 5)
  .parse();
const { rounds } = program.opts<{ rounds: number }>();
if (!Number.isInteger(rounds) || rounds < 1) program.error('--rounds must be 1 or more');

const run = promisify(execFile);
const sum = (counts: readonly number[]): number => counts.reduce((all, each) => all + each, 0);
const median = (values: readonly number[]): number =>
  [...values].sort((left, right) => left - right)[values.length >> 1] ?? 0;

async function buildGo(directory: string): Promise<string> {
  const file = path.join(directory, 'callers');
  const env = { ...process.env, ...GO_ENVIRONMENT };
  await run('go', ['build', '-o', file], { cwd: projectFile('loadtest/wait-limits/go'), env });
  return file;
}

/** `start` runs one side, and resolves with the calls that ran in each slice. */
async function compare(what: string, start: (byCaller: boolean) => Promise<number[]>) {
  const own: number[][] = [];
  const option: number[][] = [];
  for (let round = 0; round < rounds; round += 1) {
    for (const byCaller of round % 2 === 0 ? [true, false] : [false, true]) {
      (byCaller ? own : option).push(await start(byCaller));
    }
  }
  const [ownCalls, optionCalls] = [median(own.map(sum)), median(option.map(sum))];
  const ratios = own.map((counts, at) => sum(counts) / sum(option[at] ?? []));
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  const calls = `${ownCalls} ÷ ${optionCalls} calls = ${(ownCalls / optionCalls).toFixed(2)}`;
  console.log(`${what}: ${calls} (${range}); fewest in a slice: ${Math.min(...own.flat())}`);
}

async function main(): Promise<void> {
  await using test = new Teardown();
  const go = await buildGo(test.directory());
  const cluster = await Cluster.start({ test, nodes: 3, hasSteadyLeader: true });
  const words = Object.entries(LOAD).map(([name, value]) => `--${name}=${value}`);
  const endpoints = cluster.nodeIds.map((nodeId) => cluster.httpUrl(nodeId));
  const env = { ...process.env, PYTHONPATH: projectFile('src/clients/python') };
  const starter =
    (file: string, ...first: string[]) =>
    async (byCaller: boolean): Promise<number[]> => {
      const all = [...first, ...(byCaller ? ['--by-caller'] : []), ...words, ...endpoints];
      return JSON.parse((await run(file, all, { env })).stdout);
    };
  console.log(`three nodes, ${rounds} rounds, ${words.join(' ')}`);
  await compare('Go, a context ÷ WithWait', starter(go));
  const script = projectFile('loadtest/wait-limits/callers.py');
  await compare('Python, asyncio.timeout ÷ wait=', starter('python3', '-B', script));
}

await main();
