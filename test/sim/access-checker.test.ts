/** The checker of authentication finds each fault that is written into a sound run. */
import t from 'tap';
import { ErrorCode } from '../../src/schema/errors.js';
import { runChaos } from './chaos.js';
import { checkAccess } from './checkers/access.js';
import { ACCESS_EVERY } from './plan.js';
import type { Attempt } from './sim-security.js';

const { ledger, access, settings } = runChaos(ACCESS_EVERY).run;
const { attempts, acknowledged } = access!;

function problemsWith(alter: (attempt: Attempt) => Attempt, entries = ledger.entries): string {
  const history = { attempts: attempts.map(alter), acknowledged };
  return checkAccess(entries, history, settings).problems.join('\n');
}

t.test('the run is sound, and has refusals for tokens and for verbs', async (t) => {
  t.equal(
    problemsWith((attempt) => attempt),
    '',
  );
  const codes = new Set(attempts.map(({ reply }) => reply?.code));
  t.ok(codes.has(ErrorCode.Unauthenticated) && codes.has(ErrorCode.Forbidden));
});

t.test('it detects a request served for an unknown token or without its verb', async (t) => {
  for (const fields of [{ tokenHash: 'unknown' }, { name: 'elsewhere' }]) {
    const alter = (isLogged: boolean) => (attempt: Attempt) =>
      (attempt.id !== '') === isLogged ? { ...attempt, ...fields } : attempt;
    t.match(problemsWith(alter(true)), /is logged for/);
    t.match(problemsWith(alter(false)), /was answered/);
  }
});

t.test('it detects a refused valid token, unless the node knew no leader', async (t) => {
  const refuse = (wasInTouch: boolean) => (attempt: Attempt) => {
    const reply = attempt.reply && {
      ...attempt.reply,
      code: ErrorCode.Unauthenticated,
      wasInTouch,
    };
    return reply === undefined ? attempt : { ...attempt, reply };
  };
  t.match(problemsWith(refuse(true)), /was valid and refused/);
  t.equal(problemsWith(refuse(false)), '');
});

t.test('it detects the use of another principal’s lease', async (t) => {
  const entries = ledger.entries.map((entry) => {
    const outcomes = entry.outcomes.map((outcome) => {
      return outcome.code === ErrorCode.StaleLease ? { ...outcome, code: ErrorCode.Ok } : outcome;
    });
    return { ...entry, outcomes };
  });
  const history = { attempts: [], acknowledged };
  t.match(
    checkAccess(entries, history, settings).problems[0],
    /principal \d+ used \w+ of principal/,
  );
});
