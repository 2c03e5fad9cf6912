/** Which changes leave the journal. The journal is replicated, so keeping more is a fault too. */
import t from 'tap';
import { finish } from '../../../../../src/core/locks/jobs.js';
import type { Write } from '../../../../../src/core/locks/sync/facts.js';
import { forgetSettled, forgettableChanges } from '../../../../../src/core/locks/sync/forget.js';
import type { SharedChange } from '../../../../../src/core/locks/sync/journal.js';
import { CHANGE_KEPT_MS } from '../../../../../src/core/locks/sync/records.js';
import { putSync } from '../../../../../src/core/locks/sync/sync-state.js';
import { BareShard } from './bare-shard.js';
import { add, change, namesOf, remove, vector, WHILE_OPEN } from './changes.js';

/** Both shards have all these changes, but only the `old` ones are old enough to go. */
function shardWith(old: SharedChange[], recent: SharedChange[] = [], options = {}): BareShard {
  const shard = new BareShard(options).receive(...old);
  shard.nextEntry(CHANGE_KEPT_MS);
  return shard.receive(...recent).hear();
}

function forgottenBy(shard: BareShard): string[] {
  const before = shard.journal;
  finish(forgetSettled(shard.state));
  return namesOf(before.filter((each) => !shard.journal.includes(each)));
}

function setRate(rate: number, before?: number): Write[] {
  return [['quota/q', { rate }, before === undefined ? null : { rate: before }]];
}

t.test('a shard forgets nothing while its journal is not in effect', async (t) => {
  t.strictSame(forgottenBy(shardWith([change('b1')], [], { isOn: false })), []);
  const shard = shardWith([change('b1')]);
  putSync(shard.access, { isBehind: true });
  t.strictSame(forgottenBy(shard), []);
  shard.merge();
  t.strictSame(forgottenBy(shard), ['b1']);
});

t.test('a shard forgets nothing while another is starting or knows other shards', async (t) => {
  const shard = shardWith([change('a1')]);
  t.strictSame(forgottenBy(shard.hear({ isOn: false })), []);
  t.strictSame(forgottenBy(shard.hear({ roster: 'another' })), []);
  t.strictSame(forgottenBy(shard.hear()), ['a1']);
});

t.test('a change cannot go while a concurrent one may still arrive', async (t) => {
  for (const level of [10, 11]) {
    const { state } = shardWith([change('a1')], [], { level }).hear({ seen: vector('a1 b1') });
    t.strictSame(forgettableChanges(state, state.now), [], `level ${level}`);
  }
});

t.test('at level 10, old changes go only if every later one has seen them', async (t) => {
  const old = [change('a1'), change('a2')];
  const beside = (...recent: SharedChange[]) => forgottenBy(shardWith(old, recent, { level: 10 }));
  t.strictSame(beside(), ['a1', 'a2']);
  t.strictSame(beside(change('b1 a2')), ['a1', 'a2']);
  t.strictSame(beside(change('b1 a1')), ['a1']);
  t.strictSame(beside(change('b1')), []);
});

t.test('from level 11, a discarded write keeps the earlier writes of its fact', async (t) => {
  const old = [change('a1', setRate(1))];
  const recent = [change('a2', setRate(2, 1), WHILE_OPEN), change('b1 a1', [remove('open/')])];
  t.strictSame(forgottenBy(shardWith(old, recent)), []);
  t.strictSame(forgottenBy(shardWith(old, recent, { level: 10 })), ['a1']);
});

t.test('a write that was replaced goes, although a concurrent write stays', async (t) => {
  const recent = [change('a2', setRate(2, 1)), change('b1', setRate(3))];
  t.strictSame(forgottenBy(shardWith([change('a1', setRate(1))], recent)), ['a1']);
});

t.test('the writes of an authority go only if they support the change that stays', async (t) => {
  const grant = change('b2 a1', [add('role/app')], WHILE_OPEN);
  const reopenedBy = (seen: string) => [
    change('a1', [remove('open/')]),
    change(seen, [add('open/')]),
  ];
  t.strictSame(forgottenBy(shardWith(reopenedBy('b1 a1'), [grant])), ['a1', 'b1']);
  t.strictSame(forgottenBy(shardWith(reopenedBy('b1'), [grant])), []);
});

t.test('a write keeps its rival, although the next write of its shard has seen that', async (t) => {
  const old = [change('a1', [add('open/')]), change('b1 a1', [remove('open/')])];
  const recent = [
    change('a2', [add('role/first')], WHILE_OPEN),
    change('b2 a1', [add('open/')]),
    change('a3 b2', [add('role/second')], WHILE_OPEN),
    change('b3 a3', [remove('open/')]),
  ];
  t.strictSame(forgottenBy(shardWith(old, recent)), ['a1']);
});
