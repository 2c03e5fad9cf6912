/** The fast path in states that random traffic does not reach. */
import t from 'tap';
import { CAPACITY_INITIAL } from '../../../src/core/locks/tables/table.js';
import { NAME_BYTES_MAX, WAIT_UNLIMITED_MS } from '../../../src/limits.js';
import { BATCH_BYTES_MAX, CONNECTION_WAITS_MAX } from '../../../src/replica/limits.js';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { outcomeOf, times } from './access/lone-leader.js';
import { linked, Shard } from './sync/linked-shards.js';

function acquire(session: Uint8Array, request: number, fields: object = {}) {
  return operationOf(
    Commands.Acquire,
    { name: `${session.join('')}/${request}`, ...fields },
    { request, session },
  );
}

t.test('a release without a successful hello is refused', async (t) => {
  const node = new Shard(0);
  const lease = node.root.call(node.acquire('a')).fields[0] as Uint8Array;
  const release = operationOf(Commands.Release, { lease });
  const stranger = node.connect(null, {}, { versionMax: 0 });
  t.equal(outcomeOf(stranger.call(release)), 'UNAUTHENTICATED');
  t.equal(outcomeOf(node.root.call(release)), 'OK');
  t.equal(node.state.runs.admitted, 1, 'after a hello, the same request takes the fast path');
});

t.test('a restored shard logs no acquire until it has rejoined', async (t) => {
  const { main } = linked();
  const { session } = main.root.openSession();
  main.machine.shards.isAttached = false;
  t.equal(outcomeOf(main.root.call(acquire(session, 1))), 'SHARD_MOVING');
  t.equal(main.state.runs.admitted, 0);
  main.machine.shards.isAttached = true;
  t.equal(outcomeOf(main.root.call(acquire(session, 1))), 'OK');
  t.equal(main.state.runs.admitted, 1);
});

t.test('a retry returns the lease id of a grant that made the result table grow', async (t) => {
  const node = new Shard(0);
  const sessions = times(2, () => node.root.openSession().session);
  const acquires = sessions.map((session) =>
    times(CAPACITY_INITIAL / 2 + 1, (at) => acquire(session, at + 1)),
  );
  const leases = () =>
    acquires.flatMap((each) => node.root.burst(each)).map(({ fields }) => String(fields[0]));
  const granted = leases();
  t.equal(node.state.runs.applied, granted.length);
  t.strictSame(
    leases().filter((lease, at) => lease !== granted[at]),
    [],
  );
});

t.test('a run ends when its batch has reached the greatest size', async (t) => {
  const node = new Shard(0);
  const { session } = node.root.openSession();
  const long = acquire(session, 1, { name: 'x'.repeat(NAME_BYTES_MAX) });
  const frame = times(BATCH_BYTES_MAX / NAME_BYTES_MAX / 2, () => long);
  times(2, () => node.root.send(frame));
  node.settle();
  const excessBytes = Math.max(...node.log.map(({ data }) => data.length)) - BATCH_BYTES_MAX;
  t.ok(Math.abs(excessBytes) < 2 * NAME_BYTES_MAX, `${excessBytes} bytes above the bound`);
});

t.test('a leader that is shutting down admits no run', async (t) => {
  const node = new Shard(0);
  const { session } = node.root.openSession();
  node.replica.beginShutdown();
  t.equal(outcomeOf(node.root.call(acquire(session, 1))), 'SHUTTING_DOWN');
});

t.test('a connection that has the most waits cannot add one in a run', async (t) => {
  const { root } = new Shard(0);
  const { session } = root.openSession();
  root.connection.waiting = CONNECTION_WAITS_MAX;
  t.equal(outcomeOf(root.call(acquire(session, 1, { waitMs: 900 }))), 'LIMIT waits');
});

t.test('no acquire is logged for an attached session that the caller has lost', async (t) => {
  const node = new Shard(0).enable();
  const opened = node.root.openSession();
  node.change(Commands.AuthDisable);
  const anonymous = node.as(null);
  t.equal(outcomeOf(anonymous.call(operationOf(Commands.SessionAttach, opened))), 'OK');
  node.change(Commands.AuthEnable, { roles: 'app' });
  t.equal(outcomeOf(anonymous.call(acquire(opened.session, 1))), 'SESSION_EXPIRED');
  t.equal(node.state.runs.admitted, 0);
});

t.test('without a quota, a run admits a wait and keeps no count for its name', async (t) => {
  const node = new Shard(0);
  const { session } = node.root.openSession();
  node.root.call(node.acquire('a'));
  node.root.send([acquire(session, 1, { name: 'a', waitMs: 900 })]);
  t.equal(node.state.runs.admitted, 1);
  t.equal(node.state.accounts.acquires.size, 0);
});

t.test('a quota on every lock neither stops nor counts a release in a run', async (t) => {
  const node = new Shard(0);
  const lease = node.root.call(node.acquire('a')).fields[0] as Uint8Array;
  node.change(Commands.QuotaSet, { scope: 'lock', subject: '', waitsMax: 1 });
  node.root.send([operationOf(Commands.Release, { lease })]);
  t.equal(node.state.runs.admitted, 1);
  t.equal(node.state.accounts.acquires.size, 0);
});

t.test('the fast path grants an idle lock, also to a wait without a limit', async (t) => {
  const { root, state } = new Shard(0);
  const { session } = root.openSession();
  const lease = root.call(acquire(session, 1, { name: 'a' })).fields[0] as Uint8Array;
  root.call(operationOf(Commands.Release, { lease }));
  const again = acquire(session, 2, { name: 'a', waitMs: WAIT_UNLIMITED_MS });
  t.equal(outcomeOf(root.call(again)), 'OK');
  t.equal(state.runs.applied, 3);
});
