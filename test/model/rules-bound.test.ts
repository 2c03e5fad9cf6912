/**
 * The bounds on disabled names and on policies, which random logs do not reach.
 *
 * Both machines get the same 258 commands of Disable; the last but one is refused, and one taken
 * away makes room for one more.
 */

import t from 'tap';
import { OutcomeCode } from '../../src/schema/errors.js';
import { FEATURE_LEVEL_PRIMITIVES } from '../../src/schema/primitives.js';
import { matchExactly } from '../repo/match-exactly.js';
import { setPolicy } from '../unit/core/locks/lock-driver.js';
import { differences } from './comparison.js';
import { smallSettings } from './drafts.js';
import { disable, enable } from './full-machine.js';
import type { ModelCommand } from './model-types.js';
import { NaiveMachine } from './naive-machine.js';
import { ProductionMachine } from './production-machine.js';

const RULES_MAX = 256;

t.test('the 257th disabled name or prefix is refused, also on a retry', async (t) => {
  const settings = { ...smallSettings(), freeResultsMax: 1_000, resultRetentionMs: 100_000 };
  const naive = new NaiveMachine(settings);
  const production = new ProductionMachine(settings);
  const applyBoth = (stamp: number, ...commands: ModelCommand[]) => {
    const step = production.apply(stamp, commands);
    t.strictSame(differences(step, naive.apply(stamp, commands), 'step'), []);
    return step;
  };
  // Each name twice, as itself and as a prefix: they are two rules.
  for (let rule = 0; rule < RULES_MAX; rule += 1) {
    applyBoth(rule, disable(`n${rule >> 1}`, rule % 2 === 1, `d${rule}`));
  }
  t.equal(production.counts.disabled, RULES_MAX);
  const limit = { code: OutcomeCode.Limit, blob: 'disabled' };
  const tooMany = disable('more', false, 'more');
  matchExactly(t, applyBoth(1_000, tooMany).outcomes, [limit]);
  matchExactly(t, applyBoth(1_001, disable('n7', true, 'known')).outcomes, [
    { code: OutcomeCode.Ok, revision: 16 },
  ]);
  applyBoth(1_002, enable('n7', true, 'enable'));
  matchExactly(
    t,
    applyBoth(1_003, tooMany).outcomes,
    [{ ...limit, replay: true }],
    'it was answered once',
  );
  matchExactly(t, applyBoth(1_004, disable('more', false, 'again')).outcomes, [
    { code: OutcomeCode.Ok },
  ]);
  matchExactly(t, applyBoth(1_005, disable('most', true, 'most')).outcomes, [limit]);
  t.equal(production.counts.disabled, RULES_MAX);
});

t.test('the 257th policy is refused, but one that stands can be changed or removed', async (t) => {
  const settings = { ...smallSettings(), freeResultsMax: 1_000 };
  const [naive, production] = [new NaiveMachine(settings), new ProductionMachine(settings)];
  const limits = { waitersMax: 1 };
  const commands = [
    ...Array.from({ length: 257 }, (_, at) => setPolicy(`p${at}`, `set ${at}`, limits)),
    setPolicy('p7', 'change', { waitersMax: 2 }),
    setPolicy('absent', 'remove nothing'),
    setPolicy('p7', 'remove'),
    setPolicy('p256', 'again', limits),
  ];
  naive.featureLevel = FEATURE_LEVEL_PRIMITIVES;
  const step = production.apply(1, commands, FEATURE_LEVEL_PRIMITIVES);
  t.strictSame(differences(step, naive.apply(1, commands), 'step'), []);
  const refused = step.outcomes.flatMap(({ code, blob }, at) => (code === 0 ? [] : [[at, blob]]));
  t.strictSame(refused, [[256, 'policies']]);
});
