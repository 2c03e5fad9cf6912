/** The fast path in states that random traffic does not reach. */
import t from 'tap';
import { CAPACITY_INITIAL } from '../../../src/core/locks/tables/table.js';
import { Commands } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { outcomeOf, times } from './access/lone-leader.js';
import { linked, Shard } from './sync/linked-shards.js';

function acquire(session: Uint8Array, request: number) {
  return operationOf(
    Commands.Acquire,
    { name: `${session.join('')}/${request}` },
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
