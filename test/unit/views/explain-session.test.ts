/** What the newest events tell of a session, and what is then asked of the locks. */
import t from 'tap';
import { EXPLAIN_VISITS_MAX } from '../../../src/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { EventKind, LeaseEnd } from '../../../src/schema/events.js';
import type { Json } from '../../../src/views/event-json.js';
import { explainSteps } from '../../../src/views/explain/search.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { matchExactly } from '../../repo/match-exactly.js';

const NOW = 100_000;
const [MINE, OTHER] = [new Uint8Array(16).fill(5), new Uint8Array(16).fill(6)];
const { Granted, Ended, Queued, Left, Expelled } = EventKind;

interface Told {
  readonly kind: number;
  readonly name?: string;
  readonly token?: number;
  readonly place?: number;
  readonly cause?: number;
  /** Of the command that caused it. */
  readonly by?: Uint8Array | null;
  readonly said?: readonly [string, string];
}

/** A node with these events, the first of them with the revision `first`, and these locks. */
class Node {
  readonly asked: (readonly unknown[])[] = [];

  constructor(
    private readonly events: readonly Told[],
    private readonly state: 'unknown' | 'session_gone' = 'unknown',
    private readonly locks: Readonly<Record<string, readonly unknown[]>> = {},
    private readonly first = 1,
  ) {}

  explain(): Json {
    const steps = explainSteps({ name: null, session: MINE, request: null, lease: null });
    let at = steps.next();
    while (at.done !== true) {
      this.asked.push(at.value.operation);
      at = steps.next(this.answer(at.value.operation));
    }
    return at.value;
  }

  private get last(): number {
    return this.first + this.events.length - 1;
  }

  private answer([command, name, revision]: readonly unknown[]): Reply {
    const head = { correlation: 1, code: ErrorCode.Ok, clusterTimeMs: NOW, isReplay: false };
    const reply = { ...head, message: '', retryAfterMs: -1 };
    if (command === CommandKind.Get)
      return { ...reply, fields: [this.locks[String(name)] ?? null] };
    if (command === CommandKind.Explain) {
      const request = [this.state, 0, 0, 0, 0];
      return { ...reply, fields: [null, [], request, null, this.last, 80, null, [], null] };
    }
    const from = revision === null ? this.last + 1 : Number(revision);
    const rows = this.events.map((event, at) => rowOf(event, this.first + at));
    const page = rows.filter((row) => Number(row[0]) >= from).slice(0, 3);
    const next = Number(page.at(-1)?.[0] ?? this.last) + 1;
    return { ...reply, fields: [page, next, 1, this.last, new Uint8Array(16)] };
  }
}

function rowOf(event: Told, revision: number): unknown[] {
  const { kind, name = 'a', token = 0, place = 0, cause = 0, by = null, said } = event;
  const command = said === undefined ? CommandKind.Acquire : CommandKind.ExpireSession;
  const head = [revision, kind, name, token, place, cause, 1, NOW - 3_000, 70];
  return [...head, 1, command, 1, by, null, said?.[0] ?? null, said?.[1] ?? null, null];
}

t.test('revisions that an election has skipped do not count as examined events', async (t) => {
  const [previous, jump] = [1.9e15, 1.9e15 + 1e9];
  const jumped = rowOf({ kind: EventKind.Jumped, name: '', place: previous }, jump);
  const steps = explainSteps({ name: null, session: MINE, request: null, lease: null });
  const head = { correlation: 1, code: ErrorCode.Ok, clusterTimeMs: NOW, isReplay: false };
  const answer = (fields: unknown[]) =>
    steps.next({ ...head, message: '', retryAfterMs: -1, fields });
  steps.next();
  answer([null, [], ['unknown', 0, 0, 0, 0], null, jump + 9, 80, null, [], null]);
  answer([[], jump + 10, 1, jump + 9, new Uint8Array(16)]);
  const { operation } = answer([[jumped], jump + 1, 1, jump + 9, new Uint8Array(16)]).value;
  t.equal((operation as unknown[])[2], previous + 1 - (EXPLAIN_VISITS_MAX - 10));
});

const HELD = { kind: Granted, token: 1, by: MINE };

t.test('a live session is explained from the locks that it holds and waits for', (t) => {
  const holder = (token: number) => [token, 90_000, 120_000, 90_000, 1, true, null];
  const waiter = (place: number) => [place, 95_000, 130_000, 1, null];
  const node = new Node(
    [
      HELD,
      { kind: Granted, name: 'b', token: 2, by: OTHER },
      { kind: Queued, name: 'b', place: 3, by: MINE },
      { kind: Queued, name: 'c', place: 4, by: MINE },
      // Another lets go of c: the grant is mine, whoever caused it.
      { kind: Granted, name: 'c', token: 5, place: 4, by: OTHER },
    ],
    'unknown',
    {
      a: ['a', 1, holder(1), 0, 'required', []],
      b: ['b', 2, holder(2), 2, 'required', [waiter(1), waiter(3)]],
      c: ['c', 5, holder(5), 0, 'required', []],
    },
  );
  const { cause, says, name, events } = node.explain();
  t.same([cause, name, (events as unknown[]).length], ['session_lives', null, 4]);
  t.same(says, [
    'The session is live.',
    'It holds a with token 1.',
    'It holds c with token 5.',
    'It waits for b, number 2 of 2 in the queue.',
    'It lives for 30s more at least, longer when it is renewed.',
  ]);
  t.end();
});

t.test('a session’s end is explained by its leases, its waits or an operator', (t) => {
  const cases: readonly (readonly [readonly Told[], string, RegExp])[] = [
    [
      [HELD, { kind: Ended, token: 1, cause: LeaseEnd.SessionExpired }],
      'session_expired',
      /ran out\. It ended with revision 2, 3s ago\.$/,
    ],
    [[HELD, { kind: Ended, token: 1, cause: LeaseEnd.SessionClosed }], 'session_closed', /closed/],
    [
      [
        { kind: Queued, place: 1, by: MINE },
        { kind: Left, place: 1, cause: ErrorCode.SessionExpired },
      ],
      'session_expired',
      /revision 2/,
    ],
    [
      [
        HELD,
        { kind: Ended, token: 1, cause: LeaseEnd.Forced, by: MINE },
        { kind: Expelled, cause: LeaseEnd.Forced, by: MINE, said: ['ops@b', 'its host is gone'] },
      ],
      'session_expelled',
      /revision 3, 3s ago, by ops@b: its host is gone\.$/,
    ],
  ];
  for (const [events, cause, says] of cases) {
    const explanation = new Node(events).explain();
    t.equal(explanation['cause'], cause);
    t.match((explanation['says'] as readonly string[]).join(' '), says);
  }
  t.end();
});

t.test('nothing is guessed without an event', (t) => {
  const released = { kind: Ended, token: 1, cause: LeaseEnd.Released, by: MINE };
  t.equal(new Node([HELD, released]).explain()['cause'], 'session_quiet');
  t.equal(new Node([HELD, released], 'session_gone').explain()['cause'], 'session_over');
  const others = [
    { kind: Granted, token: 1, by: OTHER },
    { kind: Queued, place: 2, by: OTHER },
    // My command came upon an overdue lease, and so caused a hand-over between others.
    { kind: Ended, token: 1, cause: LeaseEnd.Expired, by: MINE },
    { kind: Granted, token: 4, place: 2, by: MINE },
  ];
  matchExactly(t, new Node(others, 'session_gone').explain(), {
    cause: 'session_unknown',
    events: [],
  });
  t.end();
});

t.test('the search reads a bounded number of events, and says so', (t) => {
  const first = 5 * EXPLAIN_VISITS_MAX;
  const node = new Node([HELD], 'unknown', {}, first);
  const says = node.explain()['says'] as readonly string[];
  const from = first - EXPLAIN_VISITS_MAX + 1;
  t.equal(node.asked[2]?.[2], from);
  t.equal(says.at(-1), `Its activity before revision ${from} was not examined.`);
  t.end();
});
