/**
 * Reads HOLDFAST_DRILL_TEST, with which tests remove a safeguard to show that a drill fails without
 * it. The drill's record states when it was set.
 */
import { OptionError } from '../terminal/option-error.js';

/** '' is a normal run. */
export type TestMode = '' | 'unprotected' | 'gap';

const NAME = 'HOLDFAST_DRILL_TEST';

/** Throws OptionError for an unknown value. */
export function readTestMode(environment: NodeJS.ProcessEnv = process.env): TestMode {
  const value = environment[NAME] ?? '';
  if (value === '' || value === 'unprotected' || value === 'gap') return value;
  throw new OptionError(NAME, `give unprotected or gap, not '${value}'`);
}

/** The description in a drill's record. */
export const TEST_DESCRIPTIONS: Readonly<Record<TestMode, string>> = {
  '': '',
  unprotected: 'what the drill relies on was left out',
  gap: 'one event was hidden from verify',
};
