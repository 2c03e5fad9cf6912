/** Very many replies, very large pages, very many watches, and a waiter over two terms. */

import t, { type Test } from 'tap';
import { InnerConnection, LocalUpstream } from '../../../src/gateway/upstream/local-upstream.js';
import { type Caller, NOBODY } from '../../../src/gateway/upstream/upstream.js';
import { ANONYMOUS_CALLER } from '../../../src/gateway/upstream/upstream-caller.js';
import {
  AUDIT_ROWS_MAX,
  FRAME_BYTES_MAX,
  FRAME_OPERATIONS_MAX,
  NAME_BYTES_MAX,
} from '../../../src/limits.js';
import { WATCH_CATCH_UP_MAX } from '../../../src/replica/limits.js';
import { CommandKind } from '../../../src/schema/commands.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { SimCluster, type SimNode } from '../../sim/sim-cluster.js';
import { World } from '../../sim/world.js';

const US_PER_MS = 1_000;
const DEADLINE_MS = 10_000;

/** A cluster, and the upstream that the HTTP gateway of its leader would have. */
function fixture(t: Test) {
  const world = new World(5);
  const cluster = new SimCluster(world, {});
  t.teardown(() => cluster.close());
  world.run(5_000 * US_PER_MS, () => cluster.serving() !== undefined);
  const leader = cluster.serving() as SimNode;
  const replica = leader.replica!;
  const line = new LocalUpstream(replica, ANONYMOUS_CALLER);
  const send = (operation: PackValue[], caller: Caller = NOBODY) =>
    line.send(operation, DEADLINE_MS, 0, 0, caller);
  const pass = (ms: number) => world.run(world.nowUs + ms * US_PER_MS);
  return { cluster, leader, replica, line, send, pass };
}

t.test('more replies in one turn than a frame may have are all read', async (t) => {
  const { line, send, pass } = fixture(t);
  for (let at = 0; at <= FRAME_OPERATIONS_MAX; at += 1) send([CommandKind.Ping]);
  pass(10);
  t.equal(line.unanswered, 0);
});

t.test('the largest page of the audit stream has a frame of its own', async (t) => {
  const { replica, send, pass } = fixture(t);
  const name = 'n'.repeat(NAME_BYTES_MAX);
  const said = ['a'.repeat(128), 'r'.repeat(1_024)];
  for (let at = 0; at < AUDIT_ROWS_MAX; at += 1) {
    send([CommandKind.ForceRelease, `id-${at}`, null, null, null, name, null, 1, ...said]);
  }
  pass(200);
  const reader = new InnerConnection(replica, ANONYMOUS_CALLER, () => undefined);
  reader.flush = () => reader.connection.sealFrame();
  reader.send(1, DEADLINE_MS, [CommandKind.Audit, '', 1, AUDIT_ROWS_MAX / 2]);
  reader.send(2, DEADLINE_MS, [CommandKind.Audit, '', 1, AUDIT_ROWS_MAX]);
  pass(10);
  const { view, length } = reader.connection.out;
  t.ok(length > FRAME_BYTES_MAX, 'together they are more than a frame');
  for (let at = 0; at < length; at += 4 + view.getUint32(at)) {
    t.ok(view.getUint32(at) <= FRAME_BYTES_MAX);
  }
});

t.test('watches of a future revision do not delay the events of others', async (t) => {
  const { replica, send, pass } = fixture(t);
  for (let watches = 0; watches < WATCH_CATCH_UP_MAX; watches += 512) {
    const inner = new InnerConnection(replica, ANONYMOUS_CALLER, () => undefined);
    for (let at = 1; at <= 512; at += 1)
      inner.send(at, DEADLINE_MS, [CommandKind.Watch, 'later', null, 2 ** 50]);
  }
  send([CommandKind.Watch, 'now', null, 1]);
  send([CommandKind.Acquire, 'id', null, null, null, 'now']);
  pass(20);
  matchExactly(t, replica.summary().counters, {
    watches: WATCH_CATCH_UP_MAX + 1,
    watch_events_told: 1,
  });
});

t.test('I7: a re-elected leader keeps no wait of a caller that it redirected', async (t) => {
  const { cluster, leader, replica, send, pass } = fixture(t);
  for (const id of ['holds', 'waits'])
    send([CommandKind.Acquire, id, null, null, null, 'lock', 60_000, 60_000]);
  pass(100);
  leader.parts?.raft.transfer((leader.nodeId % 5) + 1);
  pass(500);
  t.notOk(replica.isServing);
  cluster.serving()?.parts?.raft.transfer(leader.nodeId);
  pass(500);
  t.same([replica.isServing, replica.summary().counters['waits']], [true, 1]);
  pass(15_000);
  t.equal(replica.summary().counters['waits'], 0, 'the place has lapsed');
});
