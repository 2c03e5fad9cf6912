/** `npm run power-cut`: see USAGE, and "Power cuts" in docs/internals/testing.md. */
import { randomInt } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../src/collections/error-message.js';
import { hasShim } from '../shim/fsync-shim.js';
import { planCuts } from './plan.js';
import { TRACE_FILE } from './replay.js';
import { makeScratch, openStates, Report, type RunOptions, run } from './run.js';
import { WHOLE } from './scenario.js';
import { readTrace } from './trace.js';

const USAGE = `usage: npm run power-cut -- [OPTION…]
  --states N       states to open in the storage layer, at least one per topic (default: 500)
  --real N         how many of them also start as real nodes (default: one in 25)
  --seed N         chooses the cuts and what they lose (default: random)
  --recording DIR  use the recording that a failed run has kept; starts no nodes
  --planted        check that each planted error is found within --states states
Exits with 0 if all held, 1 if not, and 2 for a wrong option.`;
const FAULTS_MAX = 20;

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function wholeNumber(name: string, text: string, least: number, most: number): number {
  if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
  throw new Error(`--${name} is "${text}"; it must be a whole number from ${least} to ${most}`);
}

function readOptions() {
  const [text, toggle] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const flags = { states: text, real: text, seed: text, recording: text };
  const { values } = parseArgs({ options: { ...flags, planted: toggle, help: toggle } });
  const states = wholeNumber('states', values.states ?? '500', 1, 1_000_000);
  const options: RunOptions = {
    scenario: WHOLE,
    states,
    real: wholeNumber('real', values.real ?? `${Math.ceil(states / 25)}`, 0, states),
    seed: wholeNumber('seed', values.seed ?? `${randomInt(2 ** 31)}`, 0, 2 ** 32 - 1),
    isEnough: (faults) => faults.length >= FAULTS_MAX,
    say,
  };
  const { recording } = values;
  if (recording !== undefined && !fs.existsSync(path.join(recording, TRACE_FILE))) {
    throw new Error(`--recording is "${recording}", which has no file ${TRACE_FILE}`);
  }
  return { ...values, options };
}

/** Returns true if all held, and every topic was covered. */
function print(report: Report): boolean {
  const row = (name: string, opened: unknown = 0, started: unknown = 0): void =>
    say(`${name.padEnd(24)}${String(opened).padStart(8)}${String(started).padStart(12)}`);
  const { openedBy, startedBy, faults } = report;
  row('cut during', 'opened', 'real nodes');
  for (const topic of WHOLE.topics) row(topic, openedBy.get(topic), startedBy.get(topic));
  row("another node's work", openedBy.get(null), startedBy.get(null));
  row('total', report.opened, report.started);
  say(`${report.encrypted} states had a key; ${report.clusterCuts} cuts hit three nodes at once`);
  say(`${report.cutTwice} states were cut again during their recovery`);
  const lacking: string[] = WHOLE.topics.filter((topic) => !openedBy.has(topic));
  if (report.cutTwice === 0) lacking.push('a second cut');
  if (faults.length > 0) say(`${faults.length} states failed: see the lines with FAULT above`);
  if (lacking.length > 0) say(`not covered: ${lacking.join(', ')}`);
  return faults.length === 0 && lacking.length === 0;
}

async function checkAgain(recording: string, options: RunOptions): Promise<boolean> {
  const records = readTrace(path.join(recording, TRACE_FILE));
  const { cuts } = planCuts(records, { ...options, topics: WHOLE.topics });
  const report = new Report(say);
  await openStates(recording, cuts, options, report);
  return print(report);
}

async function check(options: RunOptions): Promise<boolean> {
  const recording = makeScratch();
  const report = await run(recording, options).catch((error: unknown) => {
    fs.rmSync(recording, { recursive: true });
    throw error;
  });
  const hasHeld = print(report);
  const { seed, states, real } = options;
  const again = `--recording ${recording} --seed ${seed} --states ${states} --real ${real}`;
  if (hasHeld) fs.rmSync(recording, { recursive: true });
  else say(`To open the same states again: npm run power-cut -- ${again}`);
  return hasHeld;
}

async function checkPlants(options: RunOptions): Promise<boolean> {
  const { hunt, PLANTS } = await import('./plants.js');
  let missed = 0;
  for (const plant of PLANTS) {
    const found = await hunt(plant, options);
    say(found === null ? `MISSED ${plant.name}` : `caught ${plant.name}: ${found}`);
    if (found === null) missed += 1;
  }
  return missed === 0;
}

async function main(): Promise<number> {
  let given: ReturnType<typeof readOptions>;
  try {
    given = readOptions();
    if (!hasShim()) throw new Error('the recorder needs Linux and a C compiler named cc');
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n${USAGE}\n`);
    return 2;
  }
  const { options, recording, planted, help } = given;
  say(help ? USAGE : `seed ${options.seed}`);
  if (help) return 0;
  let hasHeld: boolean;
  if (planted) hasHeld = await checkPlants(options);
  else hasHeld = await (recording ? checkAgain(path.resolve(recording), options) : check(options));
  say(hasHeld ? 'all held' : 'FAILED');
  return hasHeld ? 0 : 1;
}

process.exitCode = await main();
