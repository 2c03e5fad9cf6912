import t from 'tap';
import { type Acknowledgement, Sequences } from '../../../../src/client/session/sequences.js';
import { ACKNOWLEDGED_SINGLES_MAX } from '../../../../src/limits.js';
import { fc } from '../../../repo/fast-check.js';

t.test('individual acknowledgements stay within the limit, and all are sent', (t) => {
  const sequences = new Sequences();
  for (let count = 0; count < 201; count += 1) sequences.take();
  for (let sequence = 2; sequence <= 201; sequence += 1) sequences.settle(sequence);
  const seen = new Set<number>();
  for (let request = 0; request < 4; request += 1) {
    const { singles } = sequences.acknowledge();
    t.ok(singles.length <= ACKNOWLEDGED_SINGLES_MAX);
    for (const single of singles) seen.add(single);
  }
  t.equal(seen.size, 200);
  t.end();
});

t.test('a wait in the queue does not use the window up', (t) => {
  const sequences = new Sequences(4);
  const wait = sequences.take();
  sequences.queued(wait);
  for (let round = 0; round < 100; round += 1) {
    t.ok(sequences.hasCapacity, `round ${round}`);
    const sequence = sequences.take();
    sequences.confirm(sequences.acknowledge());
    sequences.settle(sequence);
  }
  t.equal(sequences.cumulative, 0, 'the cumulative ack stays below the pending wait');
  sequences.confirm(sequences.acknowledge());
  sequences.settle(wait);
  t.equal(sequences.cumulative, 101);
  t.end();
});

t.test('beside a wait, nothing is kept of the sequences that were acknowledged', async (t) => {
  const sequences = new Sequences();
  sequences.queued(sequences.take());
  const { add } = Set.prototype;
  let largest = 0;
  Set.prototype.add = function (value) {
    largest = Math.max(largest, this.size);
    return add.call(this, value);
  };
  try {
    for (let round = 0; round < 1_000_000; round += 1) {
      const sequence = sequences.take();
      sequences.confirm(sequences.acknowledge());
      sequences.settle(sequence);
    }
  } finally {
    Set.prototype.add = add;
  }
  t.ok(largest <= 1, `a set had ${largest} members`);
  sequences.settle(1);
  t.same(sequences.acknowledge(), { cumulative: 1_000_001, singles: [] });
});

t.test('the cumulative ack stays below the oldest wait, in any order of replies', async (t) => {
  const sequences = new Sequences();
  for (let count = 0; count < 5; count += 1) sequences.take();
  for (const sequence of [4, 2, 1]) sequences.queued(sequence);
  const acks = [3, 5, 1, 3, 4, 2].map((sequence) => {
    sequences.settle(sequence);
    return sequences.cumulative;
  });
  t.strictSame(acks, [0, 0, 1, 1, 1, 5]);
});

t.test('unanswered sequences fill the window', (t) => {
  const sequences = new Sequences(3);
  t.same([sequences.take(), sequences.take(), sequences.take()], [1, 2, 3]);
  t.notOk(sequences.hasCapacity);
  sequences.settle(2);
  t.notOk(sequences.hasCapacity, 'the floor of the cluster is still 0');
  sequences.settle(1);
  t.ok(sequences.hasCapacity);
  t.end();
});

/** The table of one session as test/model/README.md has it, for sequences alone. */
class Table {
  floor = 0;
  readonly entries = new Map<number, 'pending' | 'final' | 'acknowledged'>();

  constructor(readonly window: number) {}

  /** What the cluster would answer to a request, or what is wrong with it. */
  arrive(sequence: number, acknowledged: Acknowledgement): string {
    for (const [known, state] of this.entries) {
      const isNamed = known <= acknowledged.cumulative || acknowledged.singles.includes(known);
      if (isNamed && state === 'pending') return 'BAD_REQUEST acknowledged';
    }
    if (acknowledged.singles.some((single) => single > this.floor + this.window)) {
      return 'BAD_REQUEST acknowledged';
    }
    for (const known of [...this.entries.keys()]) {
      if (known <= acknowledged.cumulative) this.entries.delete(known);
    }
    this.floor = Math.max(this.floor, acknowledged.cumulative);
    for (const single of acknowledged.singles) {
      if (single > this.floor) this.entries.set(single, 'acknowledged');
      else this.entries.delete(single);
    }
    this.raise();
    const state = this.entries.get(sequence);
    if (state === 'acknowledged') return 'REQUEST_FORGOTTEN';
    if (state !== undefined) return state;
    if (sequence <= this.floor) return 'REQUEST_FORGOTTEN';
    if (sequence > this.floor + this.window) return 'LIMIT sequence';
    const finals = [...this.entries.values()].filter((entry) => entry === 'final').length;
    return finals >= this.window ? 'LIMIT sequence' : 'new';
  }

  enter(sequence: number, state: 'pending' | 'final'): void {
    this.entries.set(sequence, state);
    this.raise();
  }

  private raise(): void {
    while (this.entries.has(this.floor + 1)) {
      this.floor += 1;
      if (this.entries.get(this.floor) === 'acknowledged') this.entries.delete(this.floor);
    }
  }
}

interface Flight {
  readonly sequence: number;
  acknowledgement: Acknowledgement;
}

/** One session's client side and the cluster's table, driven step by step. */
class Bench {
  readonly sequences: Sequences;
  readonly table: Table;
  readonly flights: Flight[] = [];
  readonly queued: number[] = [];
  refusals = 0;

  constructor(window: number) {
    this.sequences = new Sequences(window);
    this.table = new Table(window);
  }

  start(): void {
    if (!this.sequences.hasCapacity) return;
    const sequence = this.sequences.take();
    this.flights.push({ sequence, acknowledgement: this.sequences.acknowledge() });
  }

  /** The request is lost on its way and is sent again. */
  lose(flight: Flight): void {
    this.sequences.requeue(flight.acknowledgement);
    flight.acknowledgement = this.sequences.acknowledge();
  }

  /** The request arrives; its answer is lost or arrives too. */
  arrive(flight: Flight, isQueued: boolean, isAnswerLost: boolean): void {
    const verdict = this.table.arrive(flight.sequence, flight.acknowledgement);
    if (verdict === 'LIMIT sequence') {
      this.refusals += 1;
      this.sequences.confirm(flight.acknowledgement);
      flight.acknowledgement = this.sequences.acknowledge();
      return;
    }
    if (!['new', 'final', 'pending'].includes(verdict)) {
      throw new Error(`${verdict} for ${flight.sequence} at floor ${this.table.floor}`);
    }
    if (verdict === 'new') this.table.enter(flight.sequence, isQueued ? 'pending' : 'final');
    if (isAnswerLost) {
      this.lose(flight);
      return;
    }
    this.flights.splice(this.flights.indexOf(flight), 1);
    this.sequences.confirm(flight.acknowledgement);
    if (this.table.entries.get(flight.sequence) === 'pending') {
      this.sequences.queued(flight.sequence);
      this.queued.push(flight.sequence);
    } else {
      this.sequences.settle(flight.sequence);
    }
  }

  grant(pick: number): void {
    const [granted] = this.queued.splice(pick % Math.max(1, this.queued.length), 1);
    if (granted === undefined) return;
    this.table.enter(granted, 'final');
    this.sequences.settle(granted);
  }

  do(action: string, pick: number): void {
    const flight = this.flights[pick % Math.max(1, this.flights.length)];
    if (action === 'start') this.start();
    else if (action === 'grant') this.grant(pick);
    else if (flight === undefined) return;
    else if (action === 'lose') this.lose(flight);
    else this.arrive(flight, action === 'queue', action === 'lose answer');
  }
}

function steps(...actions: string[]) {
  const step = fc.record({ action: fc.constantFrom(...actions), pick: fc.nat(1_000) });
  return fc.array(step, { minLength: 50, maxLength: 400 });
}

const windows = fc.integer({ min: 2, max: 12 });

t.test('without queues, no history of losses makes the cluster refuse a sequence', (t) => {
  const actions = steps('start', 'start', 'answer', 'answer', 'lose', 'lose answer');
  fc.assert(
    fc.property(windows, actions, (window, history) => {
      const bench = new Bench(window);
      for (const { action, pick } of history) bench.do(action, pick);
      return bench.refusals === 0 && bench.table.entries.size <= 2 * window;
    }),
    { numRuns: 300 },
  );
  t.end();
});

t.test('with queues, a burst of grants may fill the window, and it always drains', (t) => {
  const actions = steps('start', 'start', 'answer', 'queue', 'grant', 'lose', 'lose answer');
  fc.assert(
    fc.property(windows, actions, (window, history) => {
      const bench = new Bench(window);
      for (const { action, pick } of history) bench.do(action, pick);
      for (let round = 0; round < 1_000; round += 1) {
        for (const flight of [...bench.flights]) bench.arrive(flight, false, false);
        if (bench.flights.length === 0 && bench.queued.length === 0) break;
        bench.grant(0);
      }
      const last = bench.sequences.hasCapacity ? bench.sequences.take() : -1;
      return bench.flights.length === 0 && bench.sequences.cumulative === last - 1;
    }),
    { numRuns: 300 },
  );
  t.end();
});

t.test('a misuse of the window is an assertion failure', async (t) => {
  const sequences = new Sequences(2);
  sequences.take();
  sequences.take();
  t.throws(() => sequences.take(), /only inside the window/);
  t.throws(() => sequences.queued(3), /taken before it is queued/);
  t.throws(() => sequences.settle(3), /taken before it is acknowledged/);
});
