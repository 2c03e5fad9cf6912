/** From feature level 12, a removal ends the values that refer to its record, and only those. */
import t from 'tap';
import { finish } from '../../../../../src/core/locks/jobs.js';
import { inOrder, type SharedChange } from '../../../../../src/core/locks/sync/journal.js';
import { merge } from '../../../../../src/core/locks/sync/merge.js';
import { horizonsOf, settle } from '../../../../../src/core/locks/sync/settle.js';
import { turnOn } from '../../../../../src/core/locks/sync/start.js';
import { Commands } from '../../../../../src/schema/commands.js';
import { BareShard } from './bare-shard.js';
import { add, BINDING, change, namesOf, remove, vector } from './changes.js';

const [ANN, MEMBER] = ['principal/ann', 'member/ann/admin'];
const NEW = { level: 12 };

function factOf(key: string, changes: SharedChange[], level = 12): unknown {
  return merge(inOrder(changes), level).facts.get(key);
}

t.test('a removal ends a value only if its change and the shard have level 12', async (t) => {
  const removedAt = (level: number): SharedChange[] => [
    change('a1', [add(MEMBER)]),
    change('b1 a1', [remove(ANN)], { level }),
  ];
  t.equal(factOf(MEMBER, removedAt(12)), null);
  t.equal(factOf(MEMBER, removedAt(11)), true);
  t.equal(factOf(MEMBER, removedAt(12), 11), true);
});

t.test('a binding that refers to another principal by now stays', async (t) => {
  const ofBob = { ...BINDING, principal: 'bob' };
  const changes = [
    change('a1', [add('binding/job', ofBob)]),
    change('b1', [add('binding/job', BINDING)]),
    change('c1 a1 b1', [remove(ANN)], NEW),
  ];
  t.strictSame(factOf('binding/job', changes.slice(0, 2)), BINDING);
  t.strictSame(factOf('binding/job', changes), ofBob);
});

t.test('a copy of a removal ends nothing that came after another copy', async (t) => {
  const copy = { ...NEW, request: 'remove' };
  const changes = [
    change('a1', [remove(ANN)], copy),
    change('a2', [add(ANN), add(MEMBER)]),
    change('b1', [remove(ANN)], copy),
  ];
  t.equal(factOf(MEMBER, changes), true);
});

t.test('a removal stays in the journal as long as a value that it ends', async (t) => {
  // The shards took the removal and the creation in opposite orders, so the removal wins.
  const [removal, creation] = ['remove', 'create'].map((request) => ({ ...NEW, request }));
  const journal = inOrder([
    change('a1', [remove(ANN)], removal),
    change('a2', [add(ANN)], creation),
    change('a3', [add(MEMBER)]),
    change('b1', [add(ANN)], creation),
    change('b2', [remove(ANN)], removal),
  ]);
  const merged = merge(journal, 12);
  t.strictSame([merged.facts.get(ANN), merged.facts.get(MEMBER)], [null, null]);
  const horizons = horizonsOf(journal, vector('a3 b2'));
  const dropped = (isWanted: (each: SharedChange) => boolean): string[] =>
    namesOf(finish(settle(journal, merged, horizons, isWanted)));
  t.strictSame(
    dropped(({ request }) => request !== 'a3'),
    [],
  );
  t.equal(dropped(() => true).length, journal.length);
});

t.test('a removal that a starting shard passes on has the level of all shards', async (t) => {
  const levelsBeside = (level: number): unknown[] => {
    const shard = new BareShard({ level: 12, isOn: false }).store({ [ANN]: true }).hear();
    shard.access.put('peer', '1', { ...shard.access.get('peer', '1')!, level });
    shard.run(Commands.PrincipalRemove, { subject: 'ann' });
    finish(turnOn(shard.state));
    return shard.journal.map((each) => each.level);
  };
  t.strictSame([levelsBeside(11), levelsBeside(12)], [[undefined], [12]]);
});
