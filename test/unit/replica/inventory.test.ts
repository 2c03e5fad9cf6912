/** The inventory of a node: what is shown, pages and their cursors, and the work that one costs. */

import t, { type Test } from 'tap';
import { InnerConnection } from '../../../src/gateway/upstream/local-upstream.js';
import { ANONYMOUS_CALLER } from '../../../src/gateway/upstream/upstream-caller.js';
import { LIST_ROWS_MAX } from '../../../src/limits.js';
import { WATCH_OUT_BYTES_MAX } from '../../../src/replica/limits.js';
import { DEFAULT_SHRINKING } from '../../../src/replica/quotas/shrinker.js';
import { DEFAULT_POLICY } from '../../../src/replica/snapshot/compaction-state.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { hexOf } from '../../../src/views/event-json.js';
import { inventoryRowsOf } from '../../../src/views/inventory-json.js';
import { INVENTORY_KINDS, type InventoryKind } from '../../../src/wire/client/inventory.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { SimClient } from '../../sim/sim-client.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const US_PER_MS = 1_000;
const { Acquire, Inventory, SessionClose, SessionOpen, Unwatch, Watch } = CommandKind;

/** A cluster with an actor at its leader and an operator at a follower. */
function fixture(t: Test, compaction = DEFAULT_POLICY, shrinking = DEFAULT_SHRINKING) {
  const world = new World(7);
  const cluster = new SimCluster(world, { compaction, shrinking });
  t.teardown(() => cluster.close());
  world.run(5_000 * US_PER_MS, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const follower = cluster.nodes.find((node) => node !== leader) as SimNode;
  const pass = (ms: number) => world.run(world.nowUs + ms * US_PER_MS);
  const [actor, operator] = [new SimClient(cluster, 1), new SimClient(cluster, 2, 2)];
  actor.connect(leader);
  operator.connect(follower);
  pass(100);
  const call = (client: SimClient, operation: readonly unknown[]) => {
    const correlation = client.send(operation, 1_000);
    world.run(world.nowUs + 2_000 * US_PER_MS, () => client.replyTo(correlation) !== undefined);
    const [, code, clusterTimeMs, , ...fields] = client.replyTo(correlation) ?? [];
    return { code, clusterTimeMs, fields } as unknown as Reply;
  };
  const page = (kind: InventoryKind, cursor: unknown = null, limit: number | null = null) => {
    const reply = call(operator, [Inventory, INVENTORY_KINDS[kind], cursor, limit]);
    return { ...reply, rows: inventoryRowsOf(kind, reply), cursor: reply.fields[1] };
  };
  const open = (name: string) =>
    call(actor, [SessionOpen, name, null, null, null, 60_000, Buffer.from(name)]).fields;
  return { cluster, leader, follower, actor, operator, pass, call, page, open };
}

t.test('a follower shows the sessions and waits of every principal, and no secret', async (t) => {
  const { actor, call, page, open } = fixture(t);
  const [[holder, secret], [waiter], [closed]] = [open('holds'), open('waits'), open('closed')];
  const [lease] = call(actor, [Acquire, 1, holder, null, null, 'a']).fields;
  const [place] = call(actor, [Acquire, 1, waiter, null, null, 'a', null, 9_000]).fields;
  call(actor, [Acquire, 'alone', null, null, null, 'a', null, 9_000]);
  call(actor, [Acquire, 1, closed, null, null, 'b']);
  call(actor, [SessionClose, null, closed]);
  const [sessions, waits] = [page('sessions'), page('waits')];
  t.same(
    sessions.rows.map((row) => [row['session_id'], row['has_leases'], row['metadata']]),
    [
      [hexOf(holder), true, 'holds'],
      [hexOf(waiter), false, 'waits'],
    ],
  );
  const [first = {}, second] = waits.rows;
  matchExactly(t, first, { name: 'a', place, session_id: hexOf(waiter), principal: 1 });
  t.equal(Number(first['until']) - Number(first['since']), 9_000);
  t.equal(second?.['session_id'], null);
  const said = JSON.stringify([sessions.fields, waits.fields]);
  const shows = (id: unknown) => said.includes(JSON.stringify(id));
  t.same([holder, secret, lease, 'alone'].map(shows), [true, false, false, false]);
});

t.test('a record that outlives the paging is listed once, whatever else changes', async (t) => {
  const { actor, call, page, open } = fixture(t);
  const ids = ['a', 'b', 'c', 'd', 'e'].map((name) => open(name)[0]);
  const first = page('sessions', null, 2);
  for (const id of [ids[0], ids[2]]) call(actor, [SessionClose, null, id]);
  const second = page('sessions', first.cursor, 2);
  const names = [...first.rows, ...second.rows].map((row) => row['metadata']);
  t.same([names, second.cursor], [['a', 'b', 'd', 'e'], null]);
});

t.test('a page scans a bounded number of slots, and the next one continues', async (t) => {
  const { leader, actor, call, open } = fixture(t);
  const ids = ['a', 'b', 'c'].map((name) => open(name)[0]);
  for (const id of ids.slice(0, 2)) call(actor, [SessionClose, null, id]);
  const list = (from: number) =>
    leader.parts?.machine.listSessions({ from, limit: 9, visitsMax: 2 });
  t.same(list(0), { rows: [], next: 2, visits: 2 });
  t.same([list(2)?.rows.length, list(2)?.next], [1, null]);
  t.same(list(2 ** 40), { rows: [], next: null, visits: 0 });
});

t.test('a cursor of another kind, node or start is refused, and so is nonsense', async (t) => {
  const { cluster, follower, actor, operator, pass, call, page, open } = fixture(t);
  for (const name of ['a', 'b']) open(name);
  const { cursor } = page('sessions', null, 1);
  t.equal(page('sessions', cursor).code, ErrorCode.Ok);
  t.equal(page('waits', cursor).code, ErrorCode.Conflict);
  t.equal(call(actor, [Inventory, 1, cursor]).code, ErrorCode.Conflict);
  cluster.crash(follower);
  cluster.start(follower);
  pass(1_000);
  operator.connect(follower);
  t.equal(page('sessions', cursor).code, ErrorCode.Conflict);
  const cases: readonly (readonly [string, ...unknown[]])[] = [
    ['kind'],
    ['kind', 5],
    ['kind', 'sessions'],
    ['cursor', 1, ''],
    ['cursor', 1, 7],
    ['cursor', 1, '1-1-1-0.-1'],
    ['cursor', 1, `${'1'.repeat(64)}.1`],
    ['limit', 1, null, 0],
    ['limit', 1, null, LIST_ROWS_MAX + 1],
  ];
  for (const [field, ...fields] of cases) {
    const refusal = call(operator, [Inventory, ...fields]);
    t.same([refusal.code, refusal.fields[2]], [ErrorCode.BadRequest, field], String(fields));
  }
});

t.test('a cursor from before an install is refused: every record has another slot', async (t) => {
  const often = { ...DEFAULT_POLICY, entries: 10, tailEntries: 1 };
  const { cluster, leader, follower, pass, page, open } = fixture(t, often);
  for (const name of ['a', 'b']) open(name);
  const { cursor } = page('sessions', null, 1);
  cluster.network.cutLink(leader.nodeId, follower.nodeId);
  for (let at = 0; at < 40; at += 1) open(`later-${at}`);
  pass(5_000);
  cluster.network.heal();
  pass(5_000);
  t.equal(follower.replica!.status().counters.snapshots_installed, 1);
  t.equal(page('sessions', cursor).code, ErrorCode.Conflict);
  t.equal(page('sessions').rows.length, 42);
});

t.test('connections and watches are listed per node, also without a majority', async (t) => {
  const { cluster, follower, actor, operator, pass, call, page } = fixture(t);
  const slow = new InnerConnection(
    follower.replica!,
    ANONYMOUS_CALLER,
    () => undefined,
    () => backlogBytes,
  );
  let backlogBytes = 0;
  const ended = operator.send([Watch, 'ended']);
  actor.send([Watch, 'elsewhere']);
  operator.send([Watch, null, 'jobs/']);
  pass(20);
  slow.send(1, 1_000, [Watch, 'jobs/a']);
  pass(20);
  backlogBytes = WATCH_OUT_BYTES_MAX + 1;
  const [, token] = call(actor, [Acquire, 'id', null, null, null, 'jobs/a']).fields;
  pass(200);
  for (const node of cluster.nodes) if (node !== follower) cluster.crash(node);
  const first = page('watches', null, 1);
  call(operator, [Unwatch, ended]);
  const { rows: watches, cursor } = page('watches', first.cursor);
  t.same([first.rows.length, watches.length, cursor], [1, 2, null]);
  const own = { node: follower.nodeId, connection: 1, address: 'sim', client_name: 'sim' };
  matchExactly(t, watches, [
    { ...own, name: 'jobs/', is_prefix: true, next_revision: Number(token) + 1, blocked: false },
    { connection: 2, name: 'jobs/a', is_prefix: false, next_revision: token, blocked: true },
  ]);
  const connections = page('connections', null, 1);
  const counts = { principal: 2, unanswered: 1, waits: 0, watches: 1, unsent_bytes: 0 };
  t.same(connections.rows, [{ ...own, ...counts }]);
  const { rows } = page('connections', connections.cursor);
  matchExactly(t, rows, [{ connection: 2, client_name: null, unsent_bytes: backlogBytes }]);
  t.equal(page('sessions').code, ErrorCode.NoQuorum, 'what is replicated needs a read point');
});

t.test('sessions move only between listings, and stay attached', async (t) => {
  const { actor, call, page, pass } = fixture(t, DEFAULT_POLICY, { everyMs: 50, spareRows: 0 });
  const open = (at: number, ttlMs: number) =>
    call(actor, [SessionOpen, `s${at}`, null, null, null, ttlMs]).fields[0];
  for (let at = 0; at < 40; at += 1) open(at, 5_000);
  const kept = [40, 41, 42].map((at) => open(at, 600_000));
  const listed = (): unknown[] => {
    const first = page('sessions', null, 1);
    pass(1_000);
    const rest = page('sessions', first.cursor);
    return [...first.rows, ...rest.rows].map((row) => row['session_id']).slice(-3);
  };
  const stale = page('sessions', null, 1).cursor;
  // The 40 are forgotten meanwhile.
  for (let round = 0; round < 70; round += 1) {
    t.strictSame(listed().sort(), kept.map(hexOf).sort(), `listing ${round}`);
    if (round % 10 === 9) pass(3_000);
  }
  t.equal(page('sessions', stale).code, ErrorCode.Conflict, 'a cursor from before the moves');
  const codes = kept.map((id, at) => call(actor, [Acquire, 1, id, null, null, `a${at}`]).code);
  t.strictSame(codes, [0, 0, 0]);
});
