import t from 'tap';
import type { LockEvent } from '../../../src/client/index.js';
import type { Json } from '../../../src/views/event-json.js';
import { checkWatched, type Watched } from '../../chaos/chaos-watcher.js';
import { checkEvents, checkNodes } from '../../chaos/delivered-stream.js';
import { type Answer, History, type Operation } from '../../sim/history.js';

const LOCK = 'chaos/1/2';

/** One event row, as the audit stream has it. */
function row(revision: number, type: string, more: Json = {}): Json {
  return {
    id: `c-${revision}`,
    type,
    revision,
    name: LOCK,
    fencing_token: 0,
    place: 0,
    cause: null,
    principal: 1,
    cluster_time: 100 * revision,
    command: null,
    request_id: null,
    sequence: null,
    session_id: null,
    ...more,
  };
}

const ROWS: readonly Json[] = [
  row(1, 'granted', { fencing_token: 1, command: 'acquire', request_id: 'c1-1' }),
  row(2, 'queued', { place: 2, command: 'acquire', request_id: 'c2-1' }),
  row(3, 'ended', {
    fencing_token: 1,
    cause: 'released',
    command: 'release',
    request_id: 'c1-2',
  }),
  row(4, 'granted', { fencing_token: 4, place: 2, command: 'release', request_id: 'c1-2' }),
  row(5, 'ended', {
    fencing_token: 4,
    cause: 'forced',
    command: 'force_release',
    request_id: 'coperator-1',
  }),
];

function operation(id: string, kind: string, told: Partial<Answer>, more = {}): Operation {
  const nothing = { token: 0, subject: '', revision: 0, deadline: 0, ttlMs: 0, place: 0, cause: 0 };
  const answer = { atUs: 2, code: 0, clusterTime: 1, isReplay: false, rest: '', ...nothing };
  return {
    client: '1',
    id,
    kind,
    lock: LOCK,
    session: '',
    ttlMs: 0,
    waitMs: 0,
    aboutToken: 0,
    target: '',
    sentUs: 1,
    answers: [{ ...answer, ...told }],
    isAbandoned: false,
    ...more,
  };
}

function told(): History {
  const history = new History();
  history.operations.push(
    operation('c1-1', 'acquire', { token: 1 }),
    operation('c2-1', 'acquire', { token: 4 }),
    operation('c1-2', 'release', { revision: 3 }, { aboutToken: 1 }),
    operation('coperator-1', 'force-release', { revision: 5, token: 4 }),
  );
  return history;
}

/** What the checkers of events say of `rows`. */
function problemsOf(rows: readonly Json[], history = told()): string[] {
  return checkEvents(rows, history).flatMap(({ problems }) => problems);
}

function changed(revision: number, more: Json): Json[] {
  return ROWS.map((each) => (each['revision'] === revision ? { ...each, ...more } : each));
}

t.test('a correctly delivered stream passes, and each rule can fail', async (t) => {
  t.same(problemsOf(ROWS), []);
  const matches = (rows: readonly Json[], wanted: RegExp): void => {
    t.match(problemsOf(rows).join('\n'), wanted);
  };
  matches(ROWS.slice(0, 4), /durability: force-release coperator-1 .*was told 5: not so/);
  matches(changed(3, { fencing_token: 7 }), /durability: release c1-2 .*was told 3: not so/);
  matches([...ROWS.slice(0, 2), ...ROWS.slice(3)], /event stream: revision 4 follows 2/);
  matches(changed(4, { place: 0 }), /fifo: 4 barges past 2/);
  matches(changed(2, { type: 'granted', fencing_token: 2, place: 0 }), /exclusion: I1: .* as 2/);
  matches(changed(5, { command: 'expire_session' }), /once: .* was forced at 5 by expire_session/);
  matches(changed(4, { request_id: 'c9-9' }), /once: nobody asked c9-9/);
  const twice = row(6, 'granted', { fencing_token: 6, request_id: 'c1-1' });
  matches([...ROWS, twice], /once: c1-1 has granted twice, again at 6/);
  const expired = changed(5, { cause: 'expired', command: null, request_id: null });
  const promised = told();
  promised.operations.push(operation('', 'renew', { deadline: 900 }, { aboutToken: 4 }));
  t.match(problemsOf(expired, promised).join('\n'), /deadlines: 4 expired at 500, told 900/);
});

t.test('nodes that deliver different, too few or late events are detected', async (t) => {
  const at = { revision: 5, mayBeginLate: 5 };
  const node = (nodeId: number, rows: readonly Json[], findings: string[] = []) => {
    return { nodeId, rows, findings };
  };
  const said = (...streams: ReturnType<typeof node>[]): string => {
    return checkNodes([node(1, ROWS), ...streams], at).problems.join('\n');
  };
  t.equal(said(node(2, ROWS), node(5, ROWS.slice(2)), node(5, [])), '');
  t.match(said(node(2, changed(3, { principal: 2 }))), /node 2 tells .*"principal":2/);
  t.match(said(node(2, ROWS.slice(1))), /node 2 begins with revision 2/);
  t.match(said(node(2, [])), /node 2 begins with revision 0/);
  t.match(said(node(5, ROWS.slice(2, 4))), /node 5 ends with 4, of 5/);
  t.match(said(node(2, ROWS, ['state: x'])), /node 2: state: x/);
  const late = checkNodes([node(5, ROWS.slice(1))], at);
  t.match(late.problems.join('\n'), /no node has the stream from revision 1 on/);
});

t.test('a watch that lost, repeated or changed an event is found', async (t) => {
  const events = ROWS.map((each) => ({
    type: each['type'],
    revision: each['revision'],
    name: each['name'],
    token: each['fencing_token'],
    place: each['place'],
    cause: each['cause'],
    principal: each['principal'],
    clusterTimeMs: each['cluster_time'],
  })) as LockEvent[];
  const [a, b, c, d, e] = events as [LockEvent, LockEvent, LockEvent, LockEvent, LockEvent];
  const said = (...items: Watched[]): string => checkWatched(items, ROWS, 5).problems.join('\n');
  t.equal(said(a, b, { type: 'progress', revision: 2 }, c, d, e), '');
  t.equal(said(a, 'cut', d, e), '', 'history was cut: the watch went on with a snapshot');
  t.match(said(a, c, d, e), /revision 3 was told, next is 2/);
  t.match(said(a, b, b, c, d, e), /revision 2 was told, next is 3/);
  t.match(said(a, 'cut', d, d, e), /revision 4 was told, next is 5/);
  t.match(said(a, { type: 'progress', revision: 2 }, c, d, e), /progress 2 was told, next is 2/);
  t.match(said(a, { ...b, place: 1 }, c, d, e), /revision 2: /);
  t.match(said(a, b, c, d), /nothing was told from 5 on/);
});

t.test('a node may lack only the events before a snapshot that it installed', async (t) => {
  const whole = ROWS.map((each, at) => ({ ...each, log_index: 10 * (at + 1) }));
  const said = (rows: readonly Json[], more: object, known = whole): string => {
    const streams = [{ nodeId: 2, rows, findings: [], ...more }];
    return checkNodes(streams, { revision: 5, mayBeginLate: null }, known).problems.join('\n');
  };
  t.equal(said(whole.slice(2), { baseIndex: 20 }), '');
  t.match(said(whole.slice(2), { baseIndex: 19 }), /begins with revision 3, not 2/);
  t.equal(said([], { baseIndex: 50 }), '');
  t.match(said([], { baseIndex: 49 }), /begins with revision 0, not 5/);
  t.equal(said(whole.slice(0, 3), { wipedRevision: 3 }), '');
  t.match(said(whole.slice(0, 3), { wipedRevision: 4 }), /ends with 3, of 4/);
  t.match(said(whole, {}, whole.slice(0, 4)), /the stream ends with 4, of 5/);
});
