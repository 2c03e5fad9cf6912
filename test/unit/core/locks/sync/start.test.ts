/** What a starting shard notes, and what it passes on when it has caught up. */
import t from 'tap';
import { finish } from '../../../../../src/core/locks/jobs.js';
import { STORED_AT_ONCE_MAX } from '../../../../../src/core/locks/sync/records.js';
import { restartSync, turnOn } from '../../../../../src/core/locks/sync/start.js';
import { putSync, syncOf } from '../../../../../src/core/locks/sync/sync-state.js';
import { Commands } from '../../../../../src/schema/commands.js';
import { BareShard } from './bare-shard.js';
import { add, change, remove, vector } from './changes.js';

const starting = (level = 11) => new BareShard({ level, isOn: false });
const catchUp = (shard: BareShard) => finish(turnOn(shard.hear().state));

t.test('the narrowings of a start are passed on in the order of their keys', async (t) => {
  const shard = starting();
  for (const name of ['y', 'x']) shard.run(Commands.Disable, { name });
  t.equal(shard.access.get('pending', 'disabled/name/x')?.of, null, 'it is from no backup');
  t.equal(catchUp(shard), true, 'the configuration may have changed');
  t.strictSame(shard.journal[0]?.writes, [add('disabled/name/x'), add('disabled/name/y')]);
});

t.test('the end of a start says whether the journal has changed the configuration', async (t) => {
  t.equal(catchUp(starting()), false);
  t.equal(catchUp(starting().receive(change('b1', [add('role/app')]))), true);
});

t.test('the removal of a principal also passes on the end of its newer roles', async (t) => {
  const shard = starting().store({ 'principal/ann': true, 'member/ann/admin': true });
  shard.access.put('pending', 'principal/ann', {
    write: remove('principal/ann'),
    of: vector('c1'),
  });
  catchUp(shard);
  const roles = shard.journal[0]?.writes.filter(([key]) => key.startsWith('member/'));
  t.strictSame(roles, [remove('member/ann/admin')]);
});

t.test('many narrowings are put into effect in several steps', async (t) => {
  const keys = Array.from({ length: STORED_AT_ONCE_MAX + 1 }, (_, at) => `role/r${at}`);
  const shard = starting().store(Object.fromEntries(keys.map((key) => [key, true])));
  for (const key of keys) shard.access.put('pending', key, { write: remove(key), of: null });
  const rolesLeft = Array.from(turnOn(shard.hear().state), () => shard.access.all('role').size);
  t.strictSame([...new Set(rolesLeft)], [keys.length, 1, 0]);
});

t.test('from level 11, a narrowing of the backup keeps its date if it is repeated', async (t) => {
  const [write, of] = [add('disabled/name/x'), vector('c1')];
  const notedAt = (level: number) => {
    const shard = starting(level);
    shard.access.put('pending', write[0], { write, of });
    shard.run(Commands.Disable, { name: 'x' });
    return shard.access.get('pending', write[0]);
  };
  t.strictSame(notedAt(11), { write, of, isRepeated: true });
  t.strictSame(notedAt(10), { write, of: null });
});

t.test('a restore keeps no narrowing that its own journal has undone', async (t) => {
  const { access } = new BareShard().receive(
    change('a1', [remove('role/gone'), remove('role/back')]),
    change('a2', [add('role/back')]),
  );
  restartSync(access);
  t.strictSame([...access.all('pending').keys()], ['role/gone']);
});

t.test('when all are restored, the shard with the newest backup goes on from it', async (t) => {
  const { state, access } = starting().hear({ isOn: false, restored: vector('c1') });
  putSync(access, { restored: vector('c3') });
  finish(turnOn(state));
  t.strictSame(syncOf(access).seen, vector('c3'));
});
