/**
 * The checkers that hold a whole log against what clients were told: each finds nothing in a sound
 * simulated run, and its fault when one thing of that run is changed.
 */
import t from 'tap';
import { matchExactly } from '../repo/match-exactly.js';
import { runChaos } from './chaos.js';
import { checkAnswers } from './checkers/answers.js';
import { checkDurability } from './checkers/durability.js';
import { checkClusterTime, checkDeadlines, checkPulses } from './checkers/lease-bounds.js';
import { checkModel } from './checkers/model.js';
import type { Verdict } from './checkers/verdict.js';
import { type Answer, History, type Operation } from './history.js';
import type { LedgerEntry, SeenEvent } from './ledger.js';

/** A run with sound clocks, waits, renewals and leases that expire. */
const SEED = 1;
const [GRANTED, ENDED] = [1, 2];
const EXPIRED = 2;
const OK = 0;
const US_PER_MS = 1_000;

const { run, problems } = runChaos(SEED);
const { entries } = run.ledger;
const events = entries.flatMap((entry) => entry.events);

/** The history with one operation changed: the first that `isMeant` picks. */
function historyWith(
  isMeant: (operation: Operation) => boolean,
  change: (answer: Answer) => Partial<Answer>,
): History {
  const history = History.fromLines(run.history.toLines());
  const operation = history.operations.find(isMeant);
  if (operation === undefined) throw new Error(`seed ${SEED} has no such operation`);
  const [answer] = operation.answers.splice(-1);
  operation.answers.push({ ...(answer as Answer), ...change(answer as Answer) });
  return history;
}

/** The log with one entry changed: the first that `isMeant` picks. */
function logWith(
  isMeant: (entry: LedgerEntry, at: number) => boolean,
  change: (entry: LedgerEntry) => Partial<LedgerEntry>,
): LedgerEntry[] {
  const at = entries.findIndex(isMeant);
  if (at < 0) throw new Error(`seed ${SEED} has no such entry`);
  const entry = entries[at] as LedgerEntry;
  return entries.with(at, { ...entry, ...change(entry) });
}

/** The events with one of them changed, or without it. */
function eventsWith(
  isMeant: (event: SeenEvent) => boolean,
  change: (event: SeenEvent) => SeenEvent[],
): SeenEvent[] {
  const at = events.findIndex(isMeant);
  if (at < 0) throw new Error(`seed ${SEED} has no such event`);
  return events.toSpliced(at, 1, ...change(events[at] as SeenEvent));
}

function isTold(kind: string): (operation: Operation) => boolean {
  return (operation) => operation.kind === kind && operation.answers.at(-1)?.code === OK;
}

const toldTokens = new Set(
  run.history.operations.filter(isTold('acquire')).map(({ answers }) => answers.at(-1)?.token),
);

t.test('a sound run passes every log checker', async (t) => {
  t.same(problems, []);
  t.ok(run.areClocksSound);
  const looked = (verdict: Verdict): number => verdict.seen;
  t.ok(looked(checkDurability(events, run.history)) > 100);
  t.ok(looked(checkAnswers(entries, run.history)) > 100);
  t.ok(looked(checkDeadlines(events, run.history)) > 0);
  t.ok(looked(checkModel(entries, run.settings)) > 100);
  t.ok(looked(checkPulses(entries, run.stalls, run.healedUs)) > 10);
});

t.test('durability: a reported grant that is missing from the log is detected', async (t) => {
  const isToldGrant = ({ kind, token }: SeenEvent): boolean =>
    kind === GRANTED && toldTokens.has(token);
  const lost = eventsWith(isToldGrant, () => []);
  matchExactly(t, checkDurability(lost, run.history).problems, [/acquire .* was told \d+: not so/]);
  const moved = eventsWith(isToldGrant, (event) => [{ ...event, lock: 'another' }]);
  matchExactly(t, checkDurability(moved, run.history).problems, [
    /acquire .* was told \d+: not so/,
  ]);
  const wrong = historyWith(isTold('release'), ({ revision }) => ({ revision: revision + 1 }));
  matchExactly(t, checkDurability(events, wrong).problems, [
    /release .* was told \d+: not so/,
    /I4: .* released/,
  ]);
});

t.test('answers: a reply that does not match the log is detected', async (t) => {
  const deadline = historyWith(isTold('acquire'), (answer) => ({ deadline: answer.deadline + 1 }));
  matchExactly(t, checkAnswers(entries, deadline).problems, [/was told .* the log says/]);
  const renewed = historyWith(isTold('renew'), (answer) => ({ ttlMs: answer.ttlMs + 1 }));
  matchExactly(t, checkAnswers(entries, renewed).problems, [/was told .* the log says/]);
  const refused = History.fromLines(run.history.toLines());
  const done = refused.operations.find(isTold('acquire')) as Operation;
  done.isRefused = true;
  matchExactly(t, checkAnswers(entries, refused).problems, [/was refused, the log says/]);
});

t.test('deadlines: a lease that expires early is detected', async (t) => {
  const isExpired = ({ kind, cause, token }: SeenEvent): boolean =>
    kind === ENDED && cause === EXPIRED && toldTokens.has(token);
  const early = eventsWith(isExpired, (event) => [{ ...event, stampMs: 1 }]);
  matchExactly(t, checkDeadlines(early, run.history).problems, [/expired at 1, told \d+/]);
});

t.test('model: results and events that contradict the semantics are detected', async (t) => {
  const isGrant = ({ outcomes }: LedgerEntry): boolean =>
    outcomes.some(({ code, kind, token }) => code === OK && kind === 36 && token > 0);
  const wrong = logWith(isGrant, ({ outcomes }) => ({
    outcomes: outcomes.map((outcome) => ({ ...outcome, deadline: outcome.deadline + 1 })),
  }));
  matchExactly(t, checkModel(wrong, run.settings).problems, [/operation \d+ /]);
  const quiet = logWith(
    ({ events }) => events.length > 0,
    () => ({ events: [] }),
  );
  matchExactly(t, checkModel(quiet, run.settings).problems, [/, events: /]);
  const waited = logWith(
    ({ completions }) => completions.length > 0,
    () => ({ completions: [] }),
  );
  matchExactly(t, checkModel(waited, run.settings).problems, [/, completions: /]);
});

t.test('pulses and cluster time: a stalled or fast leader clock is detected', async (t) => {
  const later = (ms: number, { madeUs }: LedgerEntry): Partial<LedgerEntry> => {
    return { madeUs: madeUs + ms * US_PER_MS };
  };
  const isPulse = (entry: LedgerEntry, at: number): boolean => {
    const before = entries[at - 1];
    const isFree = before !== undefined && before.madeUs >= run.healedUs && before.hasDeadlines;
    return isFree && before.term === entry.term;
  };
  const still = logWith(isPulse, (entry) => later(2_000, entry));
  matchExactly(t, checkPulses(still, [], run.healedUs).problems, [/ms before entry/]);
  matchExactly(t, checkClusterTime(still, []).problems, [/of cluster time/]);
  const ahead = logWith(isPulse, ({ stampMs }) => ({ stampMs: stampMs + 5_000 }));
  matchExactly(t, checkClusterTime(ahead, []).problems, [/ahead of true time/, /count as -\d+ ms/]);
});
