/** The search over all locks, the clients of sessions, and a node's report. */
import t from 'tap';
import { NAME_BYTES_MAX } from '../../../src/limits.js';
import { SEARCH_WORK_MAX } from '../../../src/replica/limits.js';
import type { NodeReport } from '../../../src/replica/read/node-report.js';
import { Commands } from '../../../src/schema/commands.js';
import { hexOf } from '../../../src/views/event-json.js';
import { searchPageOf } from '../../../src/views/search-json.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { fc } from '../../repo/fast-check.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { type Caller, LoneLeader, outcomeOf, times } from './access/lone-leader.js';

interface Owner {
  readonly since: number;
  readonly expires_at: number;
  readonly session_id: string | null;
  readonly principal_name: string | null;
}

interface Row {
  readonly name: string;
  readonly holder: Owner;
  readonly waiters: number;
  readonly queue: readonly Owner[];
}

interface Page {
  readonly locks: readonly Row[];
  readonly total: number;
  readonly offset: number;
  readonly previous_cursor: string | null;
  readonly next_cursor: string | null;
}

const searchFor = (fields: object) => operationOf(Commands.Search, fields as never);
const namesOf = (rows: readonly Row[]): string[] => rows.map(({ name }) => name);

function search(caller: Caller, fields: object = {}): Page {
  const reply = caller.call(searchFor(fields));
  if (reply.code !== 0) throw new Error(outcomeOf(reply));
  return searchPageOf(reply) as unknown as Page;
}

t.test('pages in both directions are the sorted list of all matching locks', async (t) => {
  const node = new LoneLeader();
  // Few letters, so that a pattern often matches in part before it fails.
  const letters = (at: number) =>
    [...at.toString(4)].map((digit) => 'aAbé'[Number(digit)]).join('');
  const names = times(700, (at) => letters((at * 37) % 701));
  for (let from = 0; from < names.length; from += 100) {
    const ttlMs = (at: number): number => 60_000 + 1_000 * (at % 7);
    const batch = names.slice(from, from + 100);
    node.root.burst(batch.map((name, at) => node.acquire(name, { ttlMs: ttlMs(at) })));
    node.pass(20);
  }
  node.root.burst(times(60, (at) => node.acquire(names[(at * at) % 41]!, { waitMs: 60_000 })));
  const idle = node.root.call(node.acquire('ab, released')).fields[0] as Uint8Array;
  node.root.call(operationOf(Commands.Release, { lease: idle }));
  const all = names.map((name) => search(node.root, { name }).locks[0]!);
  const keys = {
    name: () => 0,
    waiters: (row: Row) => row.waiters,
    age: (row: Row) => -row.holder.since,
    expiry: (row: Row) => row.holder.expires_at,
  };
  const text = (maxLength: number) => fc.string({ unit: fc.constantFrom(...'aAbé'), maxLength });
  const criteria = fc.record({
    sort: fc.constantFrom('name', 'waiters', 'age', 'expiry'),
    descending: fc.boolean(),
    prefix: text(1),
    contains: text(4),
    limit: fc.integer({ min: 20, max: 100 }),
  });
  const property = fc.property(criteria, (given) => {
    const { sort, descending, prefix, contains } = given;
    const [key, sign] = [keys[sort], descending ? -1 : 1];
    const byName = (left: Row, right: Row): number =>
      (sort === 'name' ? sign : 1) * Buffer.from(left.name).compare(Buffer.from(right.name));
    const wanted = all
      .filter(({ name }) => name.startsWith(prefix))
      .filter(({ name }) => name.toLowerCase().includes(contains.toLowerCase()))
      .sort((left, right) => sign * (key(left) - key(right)) || byName(left, right));
    const pages = [search(node.root, given)];
    for (let after = pages[0]!.next_cursor; after !== null; after = pages.at(-1)!.next_cursor) {
      pages.push(search(node.root, { ...given, after }));
    }
    const isRight = ({ total, offset, locks }: Page, at: number): boolean =>
      total === wanted.length &&
      offset === at * given.limit &&
      namesOf(locks).join() === namesOf(wanted.slice(offset, offset + given.limit)).join();
    const earlier = pages.slice(1).map(({ previous_cursor: before }) => {
      return search(node.root, { ...given, before });
    });
    const count = pages.flatMap(({ locks }) => locks).length;
    return count === wanted.length && pages.every(isRight) && earlier.every(isRight);
  });
  t.doesNotThrow(() => fc.assert(property, { numRuns: 80 }));
});

t.test('a search ignores case beyond ASCII, but not accents', async (t) => {
  const node = new LoneLeader();
  const names = ['Élan', 'elan', 'ΟΔΟΣ', 'Ёлка/Я', 'Հայ', 'VIỆT', 'Ÿ', '鍵🔑Ä', 'İẞ'];
  node.root.burst(names.map((name) => node.acquire(name)));
  const found = {
    élan: 'Élan',
    ELAN: 'elan',
    οδος: 'ΟΔΟΣ',
    'ёЛКА/я': 'Ёлка/Я',
    հԱՅ: 'Հայ',
    việt: 'VIỆT',
    ÿ: 'Ÿ',
    '鍵🔑ä': '鍵🔑Ä',
    İẞ: 'İẞ',
  };
  for (const [contains, name] of Object.entries(found)) {
    t.strictSame(namesOf(search(node.root, { contains }).locks), [name], contains);
  }
});

t.test('a long scan takes several turns, and writes go on meanwhile', async (t) => {
  const node = new LoneLeader();
  const count = 4_000;
  const nameAt = (at: number): string => String(at).padStart(NAME_BYTES_MAX, '0');
  const first = node.root.call(node.acquire(nameAt(0))).fields[0] as Uint8Array;
  for (let from = 1; from <= count; from += 250) {
    node.root.burst(times(250, (at) => node.acquire(nameAt(from + at))));
  }
  node.pass(100);
  const asked = node.root.send([searchFor({ limit: 3 })]);
  let turns = 0;
  for (; turns < Math.floor((count * NAME_BYTES_MAX) / 16 / SEARCH_WORK_MAX); turns += 1) {
    node.replica.turn();
  }
  t.strictSame([turns, node.root.replies.has(asked)], [3, false]);
  const others = times(20, () => searchFor({ limit: 3 }));
  const last = node.root.send(others) + others.length - 1;
  t.equal(outcomeOf(node.root.call(operationOf(Commands.Release, { lease: first }))), 'OK');
  t.notOk(node.root.replies.has(last), 'the release did not wait for the scans');
  node.settle(() => node.root.replies.has(last));
  const { locks } = searchPageOf(node.root.replies.get(last)!) as unknown as Page;
  t.strictSame(namesOf(locks).slice(0, 2), [nameAt(1), nameAt(2)], 'what was freed is not shown');
});

t.test('a caller finds and counts only what it may list, and learns no owner', async (t) => {
  const node = new LoneLeader().enable();
  for (const rulePrefix of ['a/', 'c/']) {
    node.change(Commands.RoleGrant, { subject: 'viewer', verbs: 'list', rulePrefix });
  }
  const viewer = node.connect(node.principal('viewer', 'viewer'));
  const { session } = node.root.openSession();
  ['a/1', 'b/1', 'c/1', 'c/1'].forEach((name, at) => {
    const head = { request: at + 1, session };
    node.root.call(operationOf(Commands.Acquire, { name, waitMs: 60_000 }, head));
  });
  node.root.call(node.acquire('c/2'));
  const page = search(viewer, { contains: '1' });
  t.strictSame([namesOf(page.locks), page.total], [['a/1', 'c/1'], 2]);
  t.equal(search(viewer, { after: '0:b/9' }).offset, 1);
  for (const fields of [{ name: 'b/1' }, { name: 'a' }, { prefix: 'b/' }]) {
    t.equal(outcomeOf(viewer.call(searchFor(fields))), 'FORBIDDEN', JSON.stringify(fields));
  }
  t.equal(outcomeOf(viewer.call(searchFor({ name: 'a/1', prefix: 'a' }))), 'BAD_REQUEST name');
  const ownersOf = (caller: Caller) => {
    const [{ holder, queue }] = search(caller, { name: 'c/1' }).locks as [Row];
    return [holder, ...queue].map((owner) => [owner.session_id, owner.principal_name]);
  };
  t.strictSame(
    ownersOf(viewer),
    times(2, () => [null, null]),
  );
  t.strictSame(
    ownersOf(node.root),
    times(2, () => [hexOf(session), 'root']),
  );
  t.strictSame(namesOf(search(node.root, { heldBy: session }).locks), ['a/1', 'b/1', 'c/1']);
});

t.test('a wrong sort or cursor is refused by name', async (t) => {
  const { root } = new LoneLeader();
  const wrong = [{ sort: 'size' }, { after: 'x' }, { before: '' }, { after: '0:a', before: '0:a' }];
  t.strictSame(
    wrong.map((fields) => outcomeOf(root.call(searchFor(fields)))),
    ['sort', 'after', 'before', 'before'].map((field) => `BAD_REQUEST ${field}`),
  );
  matchExactly(t, search(root), { total: 0, next_cursor: null, previous_cursor: null });
});

t.test('a session has the name of the client that it is attached to', async (t) => {
  const node = new LoneLeader();
  const [worker, member] = [node.connect(), node.connect(null, { isMember: true })];
  const ids = [worker, member].map((caller) => {
    caller.call(operationOf(Commands.Hello, { versionMax: 1, clientName: 'worker-7' }));
    return hexOf(caller.openSession().session);
  });
  const ask = (sessionIds: string) => node.root.call(operationOf(Commands.Clients, { sessionIds }));
  const forwarded = { session_id: ids[1], client_name: null, address: 'http' };
  t.strictSame(ask([...ids, 'f'.repeat(32)].join()).fields[0], {
    clients: [{ session_id: ids[0], client_name: 'worker-7', address: 'test' }, forwarded],
    node: 1,
  });
  worker.close();
  t.strictSame(ask(ids.join()).fields[0], { clients: [forwarded], node: 1 });
  t.equal(outcomeOf(ask('nobody')), 'BAD_REQUEST session_ids');
});

t.test('a report has a running clock, and latencies only for the verb metrics', async (t) => {
  const node = new LoneLeader();
  const reportOf = (caller: Caller) =>
    caller.call(operationOf(Commands.NodeReport, {})).fields[0] as NodeReport;
  node.pass(3_000);
  const idle = reportOf(node.root);
  t.ok(idle.clock_ms >= idle.cluster_time + 2_900, 'no entry was written meanwhile');
  node.root.burst(times(5, (at) => node.acquire(`lock-${at}`)));
  const counted = reportOf(node.root).latencies?.writes.reduce((sum, count) => sum + count);
  t.equal(counted, 5);
  node.enable().change(Commands.RoleGrant, { subject: 'watcher', verbs: 'status' });
  t.equal(reportOf(node.connect(node.principal('watcher', 'watcher'))).latencies, null);
});
