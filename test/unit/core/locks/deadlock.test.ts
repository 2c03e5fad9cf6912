/** Deadlock detection finds every cycle, also in large states, and refuses nothing else. */

import t from 'tap';
import { OutcomeCode } from '../../../../src/schema/errors.js';
import { FEATURE_LEVEL_PRIMITIVES, Mode } from '../../../../src/schema/primitives.js';
import type { ModelCommand, ModelOutcome } from '../../../model/model-types.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { acquire, type DetailedOutcome, LockDriver, withDetails } from './lock-driver.js';

const { Ok, Queued, Deadlock } = OutcomeCode;
const SHARED = { mode: Mode.Shared };

type Fields = Partial<ModelCommand>;

class Owners {
  readonly driver = new LockDriver({}, FEATURE_LEVEL_PRIMITIVES);
  private requests = 0;

  ask(owner: string | undefined, name: string, fields: Fields = {}): DetailedOutcome {
    this.requests += 1;
    const asked = { owner, waitMs: 5_000, ...fields };
    return withDetails(this.driver.answer(0, acquire(name, `r${this.requests}`, asked)));
  }

  /** The distinct codes of `count` acquires. */
  askMany(count: number, askAt: (at: number) => ModelOutcome): number[] {
    return [...new Set(Array.from({ length: count }, (_, at) => askAt(at).code))];
  }
}

t.test('the acquire that closes a cycle is refused, names it, and changes nothing', async (t) => {
  const owners = new Owners();
  owners.ask('p', 'a');
  owners.ask('q', 'b');
  const { revision } = owners.ask('p', 'b');
  const { code, blob, cycleLength } = owners.ask('q', 'a');
  t.strictSame([code, blob.trimEnd(), cycleLength], [Deadlock, 'q\ta\np\tb', 2]);
  t.strictSame([owners.driver.get('a').places, owners.driver.get('b').places], [[], [revision]]);
});

t.test('there is no victim without a cycle', async (t) => {
  const owners = new Owners();
  const codes = (...outcomes: ModelOutcome[]): number[] => outcomes.map(({ code }) => code);
  const permit = { mode: Mode.Semaphore, capacity: 2 };
  t.strictSame(
    codes(owners.ask('p', 's', permit), owners.ask('r', 's', permit), owners.ask('q', 'a')),
    [Ok, Ok, Ok],
  );
  t.equal(owners.ask('p', 'a').code, Queued);
  t.equal(owners.ask('q', 's', permit).code, Queued, 'a third owner can return a permit');
  t.equal(owners.ask('q', 'a', { principal: 2 }).code, Queued, 'the same text, another principal');
  t.equal(owners.ask(undefined, 'a').code, Queued, 'no owner');
  owners.ask('x', 'b');
  owners.ask('y', 'c');
  owners.ask('x', 'c', { waitMs: 10 });
  owners.driver.after(10);
  t.equal(owners.ask('y', 'b').code, Queued, 'the other wait has timed out');
});

t.test('holders of all permits that wait for more, or for each other, are a cycle', async (t) => {
  const owners = new Owners();
  const permit = { mode: Mode.Semaphore, capacity: 3 };
  for (const owner of ['p', 'q', 'r']) owners.ask(owner, 's', permit);
  t.equal(owners.ask('p', 's', permit).code, Queued);
  t.equal(owners.ask('q', 's', permit).code, Queued, 'the third holder can still return one');
  matchExactly(t, owners.ask('r', 's', permit), { code: Deadlock, blob: /^r\ts\n[pq]\ts\n/ });
  owners.ask('x', 'a');
  t.equal(owners.ask('x', 's', permit).code, Queued);
  matchExactly(t, owners.ask('r', 'a'), { code: Deadlock, blob: /^r\ta\nx\ts\n/ });
});

t.test('a chain of 1,000 owners queues, and only the step that closes it is refused', async (t) => {
  const owners = new Owners();
  t.strictSame(
    owners.askMany(1_000, (at) => owners.ask(`o${at}`, `n${at}`)),
    [Ok],
  );
  t.strictSame(
    owners.askMany(999, (at) => owners.ask(`o${at + 1}`, `n${at}`)),
    [Queued],
  );
  const { code, blob, cycleLength } = owners.ask('o0', 'n999');
  t.strictSame([code, cycleLength], [Deadlock, 1_000]);
  t.match(blob, /^o0\tn999\no999\tn998\n/);
  t.ok(blob.length <= 2_048);
});

t.test('a cycle behind 20,000 waiters is found', async (t) => {
  const owners = new Owners();
  owners.ask('p', 'a');
  owners.ask('q', 'b');
  const crowd = (at: number): ModelOutcome => owners.ask(`w${at}`, at % 2 === 0 ? 'a' : 'b');
  t.strictSame(owners.askMany(40_000, crowd), [Queued]);
  t.equal(owners.ask('p', 'b').code, Queued);
  matchExactly(t, owners.ask('q', 'a'), { code: Deadlock, cycleLength: 2 });
});

t.test('a cycle through one of 10,000 readers is found', async (t) => {
  for (const reader of ['r0', 'r5000', 'r9999']) {
    const owners = new Owners();
    t.strictSame(
      owners.askMany(10_000, (at) => owners.ask(`r${at}`, 'a', SHARED)),
      [Ok],
    );
    owners.ask('writer', 'b');
    owners.ask('other', 'c');
    t.equal(owners.ask(reader, 'b').code, Queued);
    matchExactly(t, owners.ask('writer', 'a'), { code: Deadlock, cycleLength: 2 });
    t.equal(owners.ask('other', 'a').code, Queued, 'no reader waits for this writer');
    t.equal(owners.ask('r1', 'c').code, Deadlock, 'and none may begin to');
  }
});

t.test(
  'two owners that want a third permit deadlock, unless another can return some',
  async (t) => {
    for (const [holders, code] of [
      [['A', 'B'], Deadlock],
      [['A', 'B', 'C'], Queued],
    ] as const) {
      const owners = new Owners();
      const pool = { mode: Mode.Semaphore, capacity: 2 * holders.length };
      for (const holder of holders) owners.ask(holder, 'pool', { ...pool, permits: 2 });
      t.equal(owners.ask('A', 'pool', pool).code, Queued);
      t.equal(owners.ask('B', 'pool', pool).code, code);
    }
  },
);

/** The owner `batch` holds this many sets of 64 locks, and waits for `busy`. */
function batchOf(sets: number): Owners {
  const owners = new Owners();
  owners.ask(undefined, 'busy');
  owners.askMany(sets, (set) => {
    const moreNames = Array.from({ length: 63 }, (_, at) => `${set}/${at}`);
    return owners.ask('batch', `${set}`, { moreNames });
  });
  owners.ask('batch', 'busy');
  return owners;
}

t.test('a search does not examine held locks that nobody waits for', async (t) => {
  const owners = batchOf(100);
  const { machine } = owners.driver.machine;
  const before = machine.visits;
  t.equal(owners.ask('batch', 'busy').code, Deadlock);
  t.ok(machine.visits - before < 6_400 / 10, `the work of ${machine.visits - before} visits`);
});

t.test('I11: those locks still count towards the bound of a search', async (t) => {
  t.equal(batchOf(255).ask('batch', 'busy').code, Deadlock);
  t.equal(batchOf(256).ask('batch', 'busy').code, Queued);
  const pool = { mode: Mode.Semaphore, capacity: 1 };
  for (const [first, code] of [
    ['pool', Deadlock],
    ['other', Queued],
  ] as const) {
    const owners = new Owners();
    for (const name of new Set([first, 'pool'])) owners.ask('batch', name, pool);
    owners.askMany(16_384, (at) => owners.ask('batch', `${at}`));
    t.equal(owners.ask('batch', 'pool', pool).code, code, 'only the first lock is examined');
  }
});
