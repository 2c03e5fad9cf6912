/** Near the bound on stored results, the busy callers are slowed and the others are served. */
import t from 'tap';
import { MIB } from '../../../../src/collections/units.js';
import { ResultPace } from '../../../../src/replica/quotas/result-pace.js';
import { Commands } from '../../../../src/schema/commands.js';
import { storedResultsWarning } from '../../../../src/views/stored-results.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { type Caller, LoneLeader, outcomeOf, tally, times } from './lone-leader.js';

const BOUND = 60_000;
const RETENTION_S = 60;
const STEPS = 10;

/** Runs callers with these rates against one table. Returns what each got in each second. */
function simulate(rates: readonly number[], seconds: number, startsAtS: readonly number[] = []) {
  const pace = new ResultPace();
  const byStep: number[] = [];
  const served = rates.map(() => times(seconds, () => 0));
  let stored = 0;
  for (let step = 0; step < seconds * STEPS; step += 1) {
    const [second, nowUs] = [Math.floor(step / STEPS), (step * 1e6) / STEPS];
    stored -= byStep[step - RETENTION_S * STEPS] ?? 0;
    const before = stored;
    for (const [caller, rate] of rates.entries()) {
      for (let left = second < (startsAtS[caller] ?? 0) ? 0 : rate / STEPS; left > 0; left -= 1) {
        const table = { stored, bound: BOUND, retentionUs: RETENTION_S * 1e6 };
        if (stored >= BOUND || !pace.tryAdmit(caller, table, nowUs)) continue;
        stored += 1;
        served[caller]![second]! += 1;
      }
    }
    byStep.push(stored - before);
  }
  return served;
}

t.test('nobody stands still, and the busy caller settles near the bound’s rate', async (t) => {
  for (const rate of [1_200, 2_000, 10_000]) {
    const [busy = [], quiet = [], late = []] = simulate([rate, 20, 10], 240, [0, 0, 45]);
    t.strictSame([Math.min(...quiet), Math.min(...late.slice(45))], [20, 10], `beside ${rate}`);
    t.ok(Math.min(...busy) >= 24, 'it gets some in every second');
    t.ok(Math.min(...busy.slice(62)) >= 850, 'and its rate is steady once results expire');
  }
});

t.test('a steady caller below the bound’s rate is never refused', async (t) => {
  t.equal(Math.min(...simulate([930], 180)[0]!), 930);
});

t.test('many equal callers are all slowed, and leave room for a quiet one', async (t) => {
  const served = simulate([...times(20, () => 200), 10], 150);
  t.equal(Math.min(...served.at(-1)!), 10);
});

t.test('the last places are kept for quiet callers, also while the pace has room', async (t) => {
  const pace = new ResultPace();
  const admits = (caller: number, stored: number, atS: number): boolean =>
    pace.tryAdmit(caller, { stored, bound: BOUND, retentionUs: RETENTION_S * 1e6 }, atS * 1e6);
  times(1_000, () => admits(1, BOUND / 2, 1));
  t.ok(admits(1, 0.99 * BOUND, 2), 'the busy caller has its trickle');
  t.strictSame([admits(1, 0.995 * BOUND, 3), admits(2, 0.995 * BOUND, 3)], [false, true]);
});

/** Each second, `busy` tries a lock at twice the bound's rate, and `quiet` once. */
function contend(node: LoneLeader, busy: () => Caller, quiet: Caller, perSecond: number) {
  const [refused, quiets] = [[], []] as [string[], string[]];
  for (let second = 0; second < 25; second += 1) {
    const replies = busy().burst(times(perSecond, () => node.acquire('busy')));
    refused.push(...replies.filter(({ retryAfterMs }) => retryAfterMs > 0).map((e) => e.message));
    quiets.push(outcomeOf(quiet.call(node.acquire(`quiet/${second}`))));
    node.pass(1_000);
  }
  return { messages: [...new Set(refused)], quiets: [...new Set(quiets)] };
}

const SMALL = { freeResultsMax: 400, resultRetentionMs: 10_000, notAfterMsAhead: 10_000 };

t.test('a quiet caller is served, and the refusal and the status name the setting', async (t) => {
  const node = new LoneLeader(SMALL);
  const busy = node.connect();
  t.equal(storedResultsWarning(node.replica.status().counters), '');
  const { messages, quiets } = contend(node, () => busy, node.connect(), 80);
  t.strictSame(quiets, ['OK']);
  matchExactly(t, messages, [
    /near its limit of 400 .* raise freeResultsMax, .* Config\.Sequences/,
  ]);
  t.match(storedResultsWarning(node.replica.status().counters), /of 400 results .*freeResultsMax/);
});

t.test('so is another program of the busy caller’s tenant', async (t) => {
  const node = new LoneLeader(SMALL).enable();
  const token = node.principal('shop');
  const busy = node.connect(token);
  const { messages, quiets } = contend(node, () => busy, node.connect(token), 80);
  t.strictSame(quiets, ['OK']);
  matchExactly(t, messages, [/the principal shop is near its share/]);
});

t.test('a slowed caller can still retry, cancel and release', async (t) => {
  const node = new LoneLeader(SMALL);
  const busy = node.connect();
  const first = node.acquire('held');
  const [lease] = busy.call(first).fields;
  t.ok(tally(busy.burst(times(400, () => node.acquire('held'))))['LIMIT request']);
  t.equal(busy.call(first).isReplay, true);
  const own = { request: node.id() };
  t.equal(outcomeOf(busy.call(operationOf(Commands.Cancel, { target: 'unheard' }))), 'OK');
  t.equal(outcomeOf(busy.call(operationOf(Commands.Release, { lease } as never, own))), 'OK');
  t.equal(outcomeOf(busy.call(node.acquire('held'))), 'LIMIT request');
});

t.test('results of cancels never fill the memory, and a release still passes', async (t) => {
  const node = new LoneLeader({}, Number.POSITIVE_INFINITY, null, 1, MIB / 4);
  const [lease] = node.root.call(node.acquire('held')).fields;
  let count = 0;
  const cancel = () => operationOf(Commands.Cancel, { target: `${count++}`.padEnd(64, '.') });
  const replies = times(40, () => node.root.burst(times(100, cancel))).flat();
  t.equal(outcomeOf(replies.at(-1)!), 'LIMIT request');
  t.match(replies.at(-1)?.message, /raise memory-max/);
  t.ok(node.replica.summary().counters['state_bytes']! < MIB / 4);
  t.equal(outcomeOf(node.root.call(operationOf(Commands.Release, { lease } as never))), 'OK');
});

t.test('on a small node, results leave memory for sessions and their leases', async (t) => {
  const node = new LoneLeader({}, Number.POSITIVE_INFINITY, null, 1, MIB / 4);
  const busy = node.connect();
  const replies = times(30, () => busy.burst(times(100, () => node.acquire('busy')))).flat();
  t.strictSame(Object.keys(tally(replies)), ['OK', 'LOCK_BUSY', 'LIMIT request']);
  t.match(replies.at(-1)?.message, /raise memory-max/);
  const other = node.connect();
  const { session } = other.openSession();
  const acquire = operationOf(Commands.Acquire, { name: 'free' }, { request: 1, session });
  t.strictSame(
    [acquire, node.acquire('plain')].map((e) => outcomeOf(other.call(e))),
    ['OK', 'OK'],
  );
});
