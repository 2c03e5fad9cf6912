/** Where an entry pauses has no effect on its outcomes, completions, events or digest. */
import t from 'tap';
import { OutcomeCode } from '../../src/schema/errors.js';
import { defaultSettings, type Settings } from '../../src/schema/settings.js';
import { sized } from '../repo/size.js';
import { acquire, open, sequence } from '../unit/core/locks/lock-driver.js';
import { checkLogs, runsOr } from './check-logs.js';
import { Comparison, describeLog, differences, type PlainEntry } from './comparison.js';
import { Coverage } from './coverage.js';
import type { ModelCommand, ModelStep } from './model-types.js';
import { ProductionMachine } from './production-machine.js';

const ENTRIES_MAX = 150;

t.setTimeout(0);

/** Applies the log with and without pauses. Returns the last step and the repeated commands. */
function compare(settings: Settings, log: readonly PlainEntry[], stepsMax: number) {
  const [whole, paused] = [new ProductionMachine(settings), new ProductionMachine(settings)];
  paused.stepsMax = stepsMax;
  let step: ModelStep | undefined;
  for (const { stamp, commands, featureLevel } of log) {
    const wanted = [whole.apply(stamp, commands, featureLevel), whole.digest()];
    step = paused.apply(stamp, commands, featureLevel);
    const lines = differences([step, paused.digest()], wanted, `entry at ${stamp}`);
    if (lines.length > 0) throw new Error(`${lines.join('\n')}\n${describeLog(log)}`);
  }
  return { codes: step?.outcomes.map(({ code }) => code), repeats: paused.repeats };
}

t.test('random logs give the same results with a pause after every step', async (t) => {
  const runs = runsOr(sized(150, 700));
  let repeats = 0;
  checkLogs(t, runs, ENTRIES_MAX, 'all', (log) => {
    const comparison = new Comparison(log);
    for (const entry of log.entries) comparison.applyEntry(entry, new Coverage());
    repeats += compare(log.settings, comparison.entries, 1).repeats;
  });
  t.ok(repeats > runs, `${repeats} commands were interrupted`);
});

function entryAt(stamp: number, ...commands: ModelCommand[]): PlainEntry {
  return { stamp, featureLevel: 3, commands };
}

function inSession(number: number, waitMs: number, mark?: number): ModelCommand {
  return acquire('a', '', { session: 1, request: sequence(number, mark), waitMs });
}

t.test('an interrupted acquire is not refused for results that it caused itself', async (t) => {
  const settings = { ...defaultSettings(), sessionWindow: 2, expiriesPerEntryMax: 1 };
  const log = [
    entryAt(0, open('s'), acquire('a', 'holder'), ...[1, 2, 3].map((at) => inSession(at, 10))),
    entryAt(10, inSession(4, 10)),
  ];
  t.strictSame(compare(settings, log, 1), { codes: [OutcomeCode.Queued], repeats: 1 });
});

t.test('an acknowledgement far ahead is refused only if it covers a pending wait', async (t) => {
  const waits = [inSession(1, 10), inSession(2, 10), inSession(3, 20)];
  const far = inSession(5_001, 0, 5_000);
  const log = [entryAt(0, open('s'), acquire('a', 'holder'), ...waits), entryAt(10, far, far)];
  const refused = [OutcomeCode.BadRequest, OutcomeCode.BadRequest];
  t.strictSame(compare(defaultSettings(), log, 1).codes, refused);
  log.push(entryAt(20, far));
  const { codes, repeats } = compare(defaultSettings(), log, 1);
  t.strictSame(codes, [OutcomeCode.LockBusy]);
  t.ok(repeats > 0);
});
