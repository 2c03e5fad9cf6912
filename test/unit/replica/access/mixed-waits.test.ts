/** The quota on waits holds for a burst whose first acquire leaves the others no room. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { Mode } from '../../../../src/schema/primitives.js';
import { LoneLeader, tally, times } from './lone-leader.js';

const permits = (permits: number, capacity: number) => ({
  mode: Mode.Semaphore,
  permits,
  capacity,
});
const HELD_UP = { OK: 1, QUEUED: 5, 'LIMIT waits': 45 };
const BURSTS: Record<string, [first: object, rest: object, wanted: object]> = {
  'a smaller capacity': [permits(1, 1), permits(1, 1_000), HELD_UP],
  'all permits': [permits(1_000, 1_000), permits(1, 1_000), HELD_UP],
  'a writer': [{}, { mode: Mode.Shared }, HELD_UP],
  'other terms that leave room': [permits(400, 500), permits(1, 1_000), { OK: 51 }],
};

for (const [title, [first, rest, wanted]] of Object.entries(BURSTS)) {
  t.test(title, async (t) => {
    const node = new LoneLeader().enable();
    const caller = node.connect(node.principal('a1', 'app', 'a'));
    node.change(Commands.QuotaSet, { scope: 'tenant', subject: 'a', waitsMax: 5 });
    const waits = times(50, () => node.acquire('s', { ...rest, waitMs: 60_000 }));
    t.strictSame(tally(caller.burst([node.acquire('s', first), ...waits])), wanted);
  });
}

t.test('a try that must fail does not count against readers', async (t) => {
  const node = new LoneLeader().enable();
  const caller = node.connect(node.principal('a1', 'app', 'a'));
  node.change(Commands.QuotaSet, { scope: 'tenant', subject: 'a', waitsMax: 5 });
  const read = () => node.acquire('s', { mode: Mode.Shared, waitMs: 60_000 });
  caller.call(read());
  const replies = caller.burst([node.acquire('s', {}), ...times(50, read)]);
  t.strictSame(tally(replies), { LOCK_BUSY: 1, OK: 50 });
});
