/**
 * Measures a replica's CPU time for an operation, without disk or network. With --against, a
 * process of each build plays the same recording in turns, and both must reach its digest.
 */
import { fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { serialize } from 'node:v8';
import { say } from '../../loadtest/meters/window.js';
import { inTurn } from '../../loadtest/profiles/run.js';
import { withRange } from '../../loadtest/publish/cells.js';
import { format, pairedRatioOf, spreadOf } from '../../loadtest/reports/spread.js';
import { buildCommit } from '../../loadtest/rounds/other-build.js';
import { NODE_FLAGS } from '../../src/ops/local-cluster/layout.js';
import { compiledFile, projectFile, projectRoot } from '../../test/repo/paths.js';
import { loadProduct } from './lone-node.js';
import { CASES, ROUND_STEPS, ROUNDS, WARM_UP_STEPS } from './plan.js';
import { type LoadName, record } from './recording.js';

/** The flags that src/server/main.ts sets in a node. */
const SERVE_FLAGS = [
  '--heap-growing-percent=200',
  '--max-inlined-bytecode-size-cumulative=1800',
  '--no-allocation-site-pretenuring',
];
const DIRECTORY = projectFile('dist-test/bench/replay');

const { values, positionals } = parseArgs({
  options: {
    against: { type: 'string' },
    reuse: { type: 'boolean', default: false },
    'cpu-prof': { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const other = values.against === undefined ? null : buildCommit(values.against);
const recorded = new Set<LoadName>();

/** The other build records, because this one can read an older log. Returns the file. */
async function recordingOf(load: LoadName): Promise<string> {
  const file = path.join(DIRECTORY, `${load}.bin`);
  if (recorded.has(load) || (values.reuse && existsSync(file))) return file;
  const product = await loadProduct(other?.directory ?? projectRoot);
  const recording = record(product, load, WARM_UP_STEPS + ROUNDS * ROUND_STEPS);
  say(`recorded ${load}: ${format(100 * recording.plainShare)} % plain grants and releases`);
  mkdirSync(DIRECTORY, { recursive: true });
  writeFileSync(file, serialize(recording));
  recorded.add(load);
  return file;
}

interface Player {
  readonly roundsUs: number[];
  /** Gives the process its next turn, and resolves with its answer. */
  next(): Promise<unknown>;
}

async function warmPlayer(...words: string[]): Promise<Player> {
  const execArgv = [...NODE_FLAGS, ...SERVE_FLAGS, ...process.execArgv];
  const child = fork(compiledFile('native-bench/replay/player.ts'), words, { execArgv });
  child.on('exit', (status, signal) => {
    if (status !== 0) throw new Error(`a player ended with ${signal ?? status}`);
  });
  await once(child, 'message');
  // Cores differ in speed, so the main threads share one. Without taskset the ratios vary more.
  spawnSync('taskset', ['--pid', '--cpu-list', '0', String(child.pid)]);
  const next = async (): Promise<unknown> => {
    child.send('next');
    return (await once(child, 'message'))[0];
  };
  return { roundsUs: [], next };
}

async function measure(name: string): Promise<void> {
  const found = CASES.get(name);
  if (found === undefined) throw new Error(`no case ${name}: ${[...CASES.keys()].join(', ')}`);
  const [role, load] = found;
  const file = await recordingOf(load);
  const profile = values['cpu-prof'] ? [path.join(DIRECTORY, `${name}.cpuprofile`)] : [];
  const own = await warmPlayer(projectRoot, role, file, ...profile);
  const old = other && (await warmPlayer(other.directory, role, file));
  const players = old === null ? [own] : [own, old];
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const player of inTurn(players, round)) player.roundsUs.push(Number(await player.next()));
  }
  const cells = [`${name}: ${withRange(spreadOf(own.roundsUs))} µs/op`];
  if (old !== null) {
    cells.push(`${other?.commit}: ${withRange(spreadOf(old.roundsUs))}`);
    cells.push(`ratio ${withRange(pairedRatioOf(own.roundsUs, old.roundsUs))}`);
  }
  const isSame = (await Promise.all(players.map((player) => player.next()))).every(Boolean);
  if (!isSame) process.exitCode = 1;
  cells.push(isSame ? 'digest as recorded' : 'INVALID: a digest differs from the recorded one');
  console.log([...cells, ...profile].join('; '));
}

for (const name of positionals.length === 0 ? CASES.keys() : positionals) await measure(name);
