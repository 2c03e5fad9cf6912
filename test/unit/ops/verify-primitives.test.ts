/**
 * The model of the audit stream against the real lock machine under random commands, from any first
 * revision, and against streams that were doctored to break one rule.
 */
import t from 'tap';
import { shownOf } from '../../../src/ops/verify/stream-check.js';
import { StreamModel } from '../../../src/ops/verify/stream-model.js';
import { Commands } from '../../../src/schema/commands.js';
import { auditEventOf } from '../../../src/views/audit-json.js';
import type { Json } from '../../../src/views/event-json.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { fc } from '../../repo/fast-check.js';
import { sized } from '../../repo/size.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const NAMES = ['a/1', 'a/2', 'b/1', 'b/2'];
const WHY = { actor: 'ops', reason: 'a test' };
const LONG_MS = 3_600_000;

/** One simulated node, and random commands whose choices come from `numbers`. */
class Trial {
  private readonly world = new World(7);
  readonly cluster = new SimCluster(this.world, { nodes: 1, settings: { leaseTtlMsLeast: 10 } });
  private readonly client = new SimClient(this.cluster, 1);
  private readonly acquires: number[] = [];
  private session: readonly unknown[] = [];
  private requests = 0;

  constructor(private readonly numbers: number[]) {
    this.world.run(10_000_000, () => this.cluster.serving() !== undefined);
    this.client.connect(this.cluster.serving() as SimNode);
    this.world.run(this.world.nowUs + 500_000);
    this.session = this.ask(operationOf(Commands.SessionOpen, { ttlMs: LONG_MS }, this.head()));
  }

  get isOver(): boolean {
    return this.numbers.length === 0;
  }

  step(): void {
    const lease = this.recentLease();
    const [session, secret] = this.session as [Uint8Array, Uint8Array];
    const choice = this.below(20);
    if (choice < 10) this.acquires.push(this.client.send(this.acquire(session) as never));
    else if (choice < 13) this.ask(operationOf(Commands.Release, { lease }));
    else if (choice < 15) this.ask(operationOf(Commands.Upgrade, { lease }, this.head()));
    else if (choice < 17) this.ask(operationOf(Commands.Downgrade, { lease }, this.head()));
    else if (choice < 18) {
      const fields = { name: this.name(), ...WHY };
      this.ask(operationOf(Commands.ForceRelease, fields, this.head()));
    } else if (choice < 19) {
      const head = this.head(session);
      this.session = this.ask(operationOf(Commands.SessionTakeOver, { secret }, head));
    } else {
      const command = this.below(4) === 0 ? Commands.Disable : Commands.Enable;
      this.ask(operationOf(command, { name: 'b/2', ...WHY }, this.head()));
    }
    this.world.run(this.world.nowUs + 1_000 * this.below(60));
  }

  /** The live locks, with the revision at which they were read. */
  state() {
    const [rows, , revision] = this.ask(operationOf(Commands.List, {}));
    return { locks: (rows as unknown[]).map(shownOf), revision: Number(revision) };
  }

  events(last: number): Json[] {
    const events: Json[] = [];
    while (events.length < last) {
      const fields = { revision: events.length + 1, limit: 512, waitMs: 1_000 };
      const [rows] = this.ask(operationOf(Commands.Audit, fields));
      events.push(...(rows as unknown[]).map((row) => auditEventOf(row, '')));
    }
    return events.slice(0, last);
  }

  private below(bound: number): number {
    return (this.numbers.pop() ?? 0) % bound;
  }

  private name(): string {
    return NAMES[this.below(NAMES.length)] as string;
  }

  private head(session: Uint8Array | null = null) {
    this.requests += 1;
    return { request: `r${this.requests}`, session };
  }

  private recentLease(): Uint8Array {
    const grants = this.acquires.slice(-12).map((each) => this.client.replyTo(each));
    const leases = grants.flatMap((reply) => (reply?.[1] === 0 ? [reply[4] as Uint8Array] : []));
    return leases.at(-1 - this.below(2)) ?? new Uint8Array(16);
  }

  private acquire(session: Uint8Array): PackValue[] {
    const sometimes = <Value>(value: Value): Value | null => (this.below(4) === 0 ? value : null);
    const name = this.name();
    const mode = this.below(name === 'b/1' ? 6 : 2);
    const others = NAMES.filter((each) => each !== name && each !== 'b/1');
    const use =
      mode < 2
        ? { mode, moreNames: sometimes(others.slice(this.below(2))) }
        : { mode: 2, capacity: 4, permits: 1 + this.below(3) };
    const waitMs = this.below(3) * 300;
    const fields = {
      ...{ name, waitMs, ttlMs: 50 + this.below(500), acceptsHoldMax: true, ...use },
      ...{ lockDelayMs: sometimes(150), holdMsMin: sometimes(120), holdMsMax: sometimes(130) },
      ...{ askYield: sometimes(waitMs > 0), owner: sometimes(`o${this.below(2)}`) },
    };
    return operationOf(Commands.Acquire, fields, this.head(this.below(2) ? session : null));
  }

  private ask(operation: PackValue[]): readonly unknown[] {
    const correlation = this.client.send(operation as never);
    const { world, client } = this;
    world.run(world.nowUs + 5_000_000, () => client.replyTo(correlation) !== undefined);
    return client.replyTo(correlation)?.slice(4) ?? [];
  }
}

function replay(events: readonly Json[], first = 1, isWhole = true) {
  const faults: string[] = [];
  const add = (_rule: number, revision: number, name: string, found: string): void => {
    faults.push(`${revision} ${name}: ${found}`);
  };
  const model = new StreamModel(first, { add }, isWhole);
  for (const event of events) model.take(event);
  return { model, faults };
}

function record(numbers: number[]) {
  const run = new Trial(numbers);
  const states = [];
  while (!run.isOver) {
    run.step();
    states.push(run.state());
  }
  const events = run.events(states.at(-1)?.revision ?? 0);
  run.cluster.close();
  return { states, events };
}

const CHOICES = fc.array(fc.noBias(fc.nat()), { minLength: 3_000, maxLength: 3_000 });
const RUNS = fc.sample(CHOICES, sized(4, 100)).map(record);

t.test('the runs have every kind of event', async (t) => {
  const kinds = RUNS.flatMap(({ events }) => events).flatMap((event) => [
    event['type'],
    event['cause'],
    event['previous_token'] && event['command'],
    event['set_size'] && `${event['type']} set`,
    event['mode'] && `${event['type']} ${event['mode']}`,
  ]);
  const wanted = [
    ...['share_ended', 'downgraded', 'delay_ended', 'yield_requested', 'max_hold', 'forced'],
    ...['upgrade', 'session_take_over', 'granted set', 'left set', 'delay_ended set', 'disabled'],
    ...['share_ended semaphore', 'delay_ended semaphore', 'share_ended shared'],
  ];
  t.strictSame(
    wanted.filter((kind) => !kinds.includes(kind)),
    [],
  );
});

t.test('a real stream is accepted from any revision on, and matches the state', async (t) => {
  for (const { events, states } of RUNS) {
    const found: string[] = [];
    for (let first = 1; first <= events.length; first += 1) {
      const { model, faults } = replay([], first);
      const later = states.filter(({ revision }) => revision >= first);
      for (const { locks, revision } of first === 1 ? later : later.slice(0, 25)) {
        for (const event of events.slice(model.next - 1, revision)) model.take(event);
        for (const lock of locks) faults.push(...[model.compare(lock) ?? []].flat());
        const listed = locks.map(({ name }) => name);
        faults.push(...[...model.activeNames()].filter((name) => !listed.includes(name)));
      }
      found.push(...faults.map((fault) => `from ${first}: ${fault}`));
    }
    t.strictSame(found.slice(0, 5), [], `${events.length} events`);
    const filtered = events.filter(({ name }) => String(name).startsWith('a/'));
    t.strictSame(replay(filtered, 1, false).faults, [], 'also that of a prefix');
  }
});

t.test('a real stream is refused once any grant, end or queueing is blanked', async (t) => {
  const [{ events } = { events: [] }] = RUNS;
  const isState = ({ type }: Json) =>
    /^(granted|ended|share_ended|queued|delay_ended)$/.test(`${type}`);
  const { locks } = RUNS[0]?.states.at(-1) ?? { locks: [] };
  const missed = events.filter(isState).filter((event) => {
    const { model, faults } = replay(
      events.map((each) => (each === event ? { ...each, type: 'read' } : each)),
    );
    const isIdle = [...model.activeNames()].every((name) =>
      locks.some((lock) => lock.name === name),
    );
    return faults.length === 0 && isIdle && locks.every((lock) => model.compare(lock) === null);
  });
  t.strictSame(missed, []);
});

/** Numbers the events. A grant's token and a wait's place default to the revision. */
function stream(...events: readonly (readonly [string, string, Json?])[]): Json[] {
  return events.map(([type, name, more], at) => {
    const own = { granted: { fencing_token: at + 1 }, queued: { place: at + 1 } }[type];
    return { type, name, revision: at + 1, cluster_time: 1_000, ...own, ...more };
  });
}

const READ = { mode: 'shared' };
const PAIR = { set_size: 2, fencing_token: 1 };
const permits = (count: number, capacity = 5) => ({ mode: 'semaphore', permits: count, capacity });
const DELAYED = {
  fencing_token: 1,
  cause: 'expired',
  lock_delay_ms: 500,
  unavailable_until: 1_500,
};
const ONE = { fencing_token: 1 };

const ILLEGAL: readonly (readonly [RegExp, Json[]])[] = [
  [/shared beside exclusive/, stream(['granted', 'a'], ['granted', 'a', READ])],
  [/exclusive beside shared/, stream(['granted', 'a', READ], ['granted', 'a'])],
  [/3 of 5 permits while 3/, stream(['granted', 'a', permits(3)], ['granted', 'a', permits(3)])],
  [/while 5 of 5 are/, stream(['granted', 'a', permits(5)], ['granted', 'a', permits(1, 9)])],
  [/the delay of token 1/, stream(['granted', 'a'], ['ended', 'a', DELAYED], ['granted', 'a'])],
  [
    /permits while 3 are taken/,
    stream(
      ['granted', 'a', permits(3)],
      ['ended', 'a', { ...DELAYED, ...permits(3) }],
      ['granted', 'a', permits(3)],
    ),
  ],
  [
    /ends 500 ms early/,
    stream(['granted', 'a'], ['ended', 'a', DELAYED], ['delay_ended', 'a', ONE]),
  ],
  [
    /delay of 0 ms, not 500/,
    stream(['granted', 'a'], ['ended', 'a', { ...DELAYED, unavailable_until: 0 }]),
  ],
  [/delay of 0 ms, not 70/, stream(['granted', 'a'], ['ended', 'a', { ...ONE, hold_ms_min: 70 }])],
  [/ahead of its waiters/, stream(['granted', 'a', READ], ['queued', 'a'], ['granted', 'a', READ])],
  [
    /place 3 is granted, first is 2/,
    stream(
      ['granted', 'a', READ],
      ['queued', 'a'],
      ['queued', 'a', READ],
      ['granted', 'a', { ...READ, place: 3 }],
    ),
  ],
  [
    /granted as shared, and it was exclusive/,
    stream(['granted', 'a', READ], ['queued', 'a'], ['granted', 'a', { ...READ, place: 2 }]),
  ],
  [
    /granted on 1 of the 2 names/,
    stream(['granted', 'z'], ['granted', 'a', { set_size: 2 }], ['granted', 'b']),
  ],
  [
    /ended on 1 of the 2 names/,
    stream(['granted', 'a', PAIR], ['granted', 'b', PAIR], ['ended', 'a', PAIR], ['granted', 'a']),
  ],
  [
    /it was exclusive in a set of 2/,
    stream(['granted', 'a', PAIR], ['granted', 'b', PAIR], ['ended', 'a', ONE]),
  ],
  [
    /token 1 is not above token 1/,
    stream(['granted', 'a', READ], ['granted', 'a', { ...ONE, previous_token: 1 }]),
  ],
  [
    /exclusive beside shared/,
    stream(['granted', 'a', READ], ['granted', 'a', READ], ['granted', 'a', { previous_token: 1 }]),
  ],
  [/token 7 is replaced/, stream(['granted', 'a'], ['granted', 'a', { previous_token: 7 }])],
  [
    /ended as the last/,
    stream(['granted', 'a', READ], ['granted', 'a', READ], ['ended', 'a', { ...ONE, ...READ }]),
  ],
  [/as one of several/, stream(['granted', 'a', READ], ['share_ended', 'a', { ...ONE, ...READ }])],
  [
    /downgraded as exclusive, and it was shared/,
    stream(['granted', 'a', READ], ['downgraded', 'a', { ...ONE, ...READ }]),
  ],
];

t.test('each broken rule is found', async (t) => {
  for (const [words, events] of ILLEGAL) t.match(replay(events).faults.join('\n'), words);
});

t.test('a live lock that differs in holders, permits, mode or delay is found', async (t) => {
  const { model } = replay(stream(['granted', 'a', permits(1)], ['granted', 'a', permits(2)]));
  const head = { name: 'a', token: 1, lastRevision: 2, waiters: 0 };
  const shown = { ...head, holders: 2, permitsTaken: 3, mode: 'semaphore' };
  t.equal(model.compare(shown), null);
  t.match(model.compare({ ...shown, holders: 3 }), '3 holders');
  t.match(model.compare({ ...shown, permitsTaken: 2 }), '2 permits taken');
  t.match(model.compare({ ...shown, mode: 'shared' }), 'shown as shared');
  t.match(model.compare({ ...shown, isDelayed: true }), 'with a delay');
  t.match(model.compare({ ...head, name: 'b', token: 0, isDelayed: true }), 'with a delay');
});
