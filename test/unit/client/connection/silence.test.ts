/** The rule for a silent leader. In each case the silence began at 0, and checks at -500. */
import t from 'tap';
import { NEVER, nextStep, type Silence } from '../../../../src/client/failover/silence.js';

const LATE: Silence = {
  owed: 'answers',
  sinceMs: 0,
  lateAtMs: 150,
  ping: undefined,
  isProbing: false,
  doubt: undefined,
  checksFromMs: -500,
};
const pinged = (atMs: number, patienceMs: number) => ({ ping: { atMs, patienceMs } });
const probing = (atMs: number) => ({ ...pinged(atMs, -150), isProbing: true });
const doubt = (isPinged: boolean) => ({ doubt: { sinceMs: 0, forMs: 100, isPinged } });

/** A number is the time to wait. */
const CASES: [string, Partial<Silence>, nowMs: number, wanted: string | number][] = [
  ['an idle connection needs no timer', { owed: 'nothing' }, 60_000, NEVER],
  ['an answer is not late yet', {}, 100, 50],
  ['a late answer', {}, 150, 'ping'],
  ['a wait may be quiet for longer', { owed: 'outcomes' }, 150, 1_350],
  ['a quiet wait', { owed: 'outcomes' }, 1_500, 'ping'],
  ['pings repeat', pinged(150, 250), 150, 150],
  ['the last pause ends with the patience', pinged(300, 100), 300, 100],
  ['the patience has ended', pinged(400, 0), 400, 'probe'],
  ['one probe runs at a time', probing(550), 550, 150],
  ['a pause of the process advances one step', pinged(150, 250), 2_150, 'ping'],
  ['the timeout waits for its check', probing(5_400), 5_400, 100],
  ['the timeout', probing(5_400), 5_500, 'leave'],
  ['an owner with its own timeout', { ...probing(9_000), checksFromMs: NEVER }, 9_000, 150],
  ['a doubt comes before the late answer', doubt(false), 0, 100],
  ['a doubt is tested first', doubt(false), 100, 'suspect'],
  ['a doubt only hurries the probe', doubt(true), 100, 'hurry'],
];

for (const [name, changes, nowMs, wanted] of CASES) {
  const isWait = typeof wanted === 'number';
  const step = isWait ? { step: 'wait', afterMs: wanted } : { step: wanted, afterMs: 0 };
  t.strictSame(nextStep({ ...LATE, ...changes }, nowMs), step, name);
}
