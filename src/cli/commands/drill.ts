/**
 * `holdfast drill`: runs failure drills and prints their records. It exits with 0 only if every
 * record is complete, and cleans up when interrupted.
 */

import { constants } from 'node:os';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { DRILL_NAMES, type DrillName } from '../../ops/drills/names.js';
import type { RecoveryRecord } from '../../ops/drills/record.js';
import { readTestMode, type TestMode } from '../../ops/drills/test-mode.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
  type Output,
} from '../../ops/terminal/command.js';
import { EXIT_SIGNAL_BASE, ExitCode } from '../../ops/terminal/exit-codes.js';
import { defaulted, TIME, toggle } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { CleanupStack } from '../../server/cleanup-stack.js';
import { reportFailure } from '../program.js';

const ALL = 'all';
const EVERY = defaulted(
  'every',
  TIME,
  '1m',
  'with --canary: the interval between the starts of two runs',
);
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
/** Options that require --canary. */
const CANARY_ONLY = [
  'every',
  ...CLUSTER_OPTIONS.flatMap(({ name, kind }) => (kind === 'text' ? name : [])),
];

function isDrillName(name: string): name is DrillName {
  return (DRILL_NAMES as readonly string[]).includes(name);
}

function namesOf(name: string | undefined): readonly DrillName[] {
  if (name === ALL) return DRILL_NAMES;
  if (name !== undefined && isDrillName(name)) return [name];
  const given = name === undefined ? '' : `, not '${name}'`;
  throw new OptionError('NAME', `give ${[ALL, ...DRILL_NAMES].join(', ')}, or --canary${given}`);
}

/** The cleanup runs however this process ends, except by SIGKILL. */
function openCleanupStack(): CleanupStack {
  const cleanup = new CleanupStack();
  process.once('exit', () => cleanup.runAll());
  return cleanup;
}

function endNow(signal: NodeJS.Signals): void {
  process.exit(EXIT_SIGNAL_BASE + constants.signals[signal]);
}

/** Prints a record. Returns true if it is complete. */
function printRecord(output: Output, name: string, record: RecoveryRecord): boolean {
  output.result(record.json, record.lines);
  if (record.isComplete) return true;
  const { faults } = record;
  output.failure('DRILL_FAILED', `${name}: ${faults.join('; ')}`, { drill: name, faults });
  return false;
}

async function playAll(input: CommandInput, test: TestMode): Promise<number> {
  const names = namesOf(input.args[0]);
  const given = CANARY_ONLY.find((name) => input.text(name) !== undefined);
  if (given !== undefined || input.flag('once')) {
    const reason = 'requires --canary: a drill starts a cluster of its own';
    throw new OptionError(`--${given ?? 'once'}`, reason);
  }
  const [{ DRILLS }, { runDrill }] = await Promise.all([
    import('../../ops/drills/table.js'),
    import('../../ops/drills/run-drill.js'),
  ]);
  const cleanup = openCleanupStack();
  for (const signal of STOP_SIGNALS) process.once(signal, () => endNow(signal));
  let status: number = ExitCode.Ok;
  for (const name of names) {
    try {
      const options = { test, isKept: input.flag('keep'), cleanup };
      const isComplete = printRecord(input.output, name, await runDrill(DRILLS[name], options));
      if (!isComplete) status = ExitCode.Refused;
    } catch (error) {
      // A drill that cannot run counts as failed, but the remaining drills still run.
      const failed = reportFailure(error, input.output);
      status = status === ExitCode.Ok ? failed : ExitCode.Refused;
    }
  }
  return status;
}

async function playCanary(input: CommandInput, test: TestMode): Promise<number> {
  if (input.args[0] !== undefined) throw new OptionError('NAME', 'cannot be used with --canary');
  if (input.flag('keep')) throw new OptionError('--keep', 'cannot be used with --canary');
  const options = readClusterOptions(input);
  const everyMs = EVERY.read(input);
  const { runCanary, repeatCanary } = await import('../../ops/drills/canary.js');
  const cleanup = openCleanupStack();
  const play = async (): Promise<number> => {
    try {
      const isComplete = printRecord(
        input.output,
        'canary',
        await runCanary(options, test, cleanup),
      );
      return isComplete ? ExitCode.Ok : ExitCode.Refused;
    } catch (error) {
      return reportFailure(error, input.output);
    }
  };
  const stopped = new AbortController();
  for (const signal of STOP_SIGNALS) {
    // The first signal lets the current run release its locks. A second one exits at once.
    process.on(signal, () => {
      if (stopped.signal.aborted || input.flag('once')) endNow(signal);
      stopped.abort();
    });
  }
  if (input.flag('once')) return play();
  const { runs, failed } = await repeatCanary(everyMs, stopped.signal, async () => {
    return (await play()) === ExitCode.Ok;
  });
  input.output.note(`${runs} runs, ${failed} failed`);
  return failed === 0 ? ExitCode.Ok : ExitCode.Refused;
}

async function run(input: CommandInput): Promise<number> {
  const test = readTestMode();
  return input.flag('canary') ? playCanary(input, test) : playAll(input, test);
}

const OPTIONS: readonly OptionSpec[] = [
  toggle('keep', 'keep the directory with the nodes’ data and logs, and print its path'),
  toggle(
    'canary',
    'run the paused-owner drill on the cluster at --endpoints, under a reserved prefix',
  ),
  EVERY,
  toggle('once', 'with --canary: run once and exit, for use with a scheduler'),
  ...CLUSTER_OPTIONS,
];

export const drillCommand: CommandSpec = {
  path: ['drill'],
  scope: 'owner',
  summary: 'inject a failure into real processes and check the recovery',
  details:
    'Each drill starts its own five nodes in a temporary directory, injects a fault (kill ' +
    '-9, SIGSTOP or a full disk), repairs it, checks the result against the audit stream, ' +
    'and prints a recovery record (docs/operations/drills.md). The record is complete, and ' +
    'the exit code is 0, only if every check passed and success rate, p99 and lag are back ' +
    'within 10 % of their earlier values. Only --canary uses an existing cluster; it runs ' +
    'until interrupted.',
  arguments: [
    {
      name: 'NAME',
      summary: `${DRILL_NAMES.join(', ')}, or all`,
      isRequired: false,
      choices: [...DRILL_NAMES, 'all'],
    },
  ],
  options: OPTIONS,
  isOffline: (input) => !input.flag('canary'),
  examples: [
    {
      args: 'drill paused-owner',
      description: 'show step by step why fencing tokens are needed',
    },
    { args: 'drill all --json', description: 'run every drill and print one JSON record per line' },
    {
      args: 'drill --canary --endpoints 10.0.0.1:7401,10.0.0.2:7401',
      description: 'check a live cluster once a minute',
    },
  ],
  run,
};
