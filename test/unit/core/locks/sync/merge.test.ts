/** The verdicts of a merge, for journals that the random histories do not produce. */
import t from 'tap';
import { fingerprintOf } from '../../../../../src/core/locks/sync/facts.js';
import { inOrder, type SharedChange } from '../../../../../src/core/locks/sync/journal.js';
import { merge } from '../../../../../src/core/locks/sync/merge.js';
import { add, BINDING, change, namesOf, remove, WHILE_OPEN } from './changes.js';

const COPY = { request: 'same' };

function discardedIn(journal: SharedChange[], level?: number): string[] {
  return namesOf(merge(inOrder(journal), level).discarded.keys());
}

t.test('disabling a name wins over a concurrent enabling', async (t) => {
  const key = 'disabled/name/x';
  t.equal(merge([change('a1', [add(key)]), change('b1', [remove(key)])]).facts.get(key), true);
});

t.test('a binding is discarded if its issuer was removed concurrently', async (t) => {
  const binding = change('a1', [add('binding/job', BINDING)]);
  t.strictSame(discardedIn([binding, change('b1', [remove('issuer/ci')])]), ['a1']);
});

t.test('a grant of the built-in role depends on no record of that role', async (t) => {
  const beside = (role: string) => [
    change('a1', [add(`member/ann/${role}`)]),
    change('b1', [remove(`role/${role}`)]),
  ];
  t.strictSame(discardedIn(beside('app')), ['a1']);
  t.strictSame(discardedIn(beside('admin')), []);
});

t.test('a role that is older than the journal holds while another shard creates it', async (t) => {
  const grant = change('a1', [add('member/ann/app')]);
  t.strictSame(discardedIn([grant, change('b1', [add('role/app')])]), []);
});

t.test('a removal is a rival whichever fingerprint the change claims', async (t) => {
  const grant = change('a1', [add('role/app')], { authority: { 'open/': fingerprintOf(null) } });
  t.strictSame(discardedIn([grant, change('b1', [remove('open/')])]), ['a1']);
});

t.test('a revocation is no rival of a write that has seen its copy', async (t) => {
  const journal = [
    change('b1', [add('open/')]),
    change('b2', [remove('open/')], COPY),
    change('a1', [remove('open/')], COPY),
    change('a2', [add('open/')]),
    change('a3', [add('role/app')], WHILE_OPEN),
  ];
  t.strictSame(discardedIn(journal), []);
});

t.test('a revocation spares only those writes that its copy has seen', async (t) => {
  const journal = [
    change('a1', [add('role/seen')], WHILE_OPEN),
    change('a2', [add('role/unseen')], WHILE_OPEN),
    change('b1', [remove('open/')], COPY),
    change('c1 a1', [], COPY),
  ];
  t.strictSame(discardedIn(journal), ['a2']);
});

t.test('a later use of the same request id does not spare a write', async (t) => {
  const journal = [
    change('a1', [add('role/app')], WHILE_OPEN),
    change('b1', [remove('open/')], COPY),
    change('b2 a1', [], COPY),
  ];
  t.strictSame(discardedIn(journal), ['a1']);
});

t.test('from level 11, a write is not lost if a copy with the same value counts', async (t) => {
  const withCopy = (rate: number) => [
    change('a1', [add('quota/q', { rate: 1 })], { ...COPY, ...WHILE_OPEN }),
    change('b1', [add('quota/q', { rate })], COPY),
    change('c1', [remove('open/')]),
  ];
  t.strictSame(discardedIn(withCopy(1)), []);
  t.strictSame(discardedIn(withCopy(2)), ['a1']);
  t.strictSame(discardedIn(withCopy(1), 10), ['a1']);
});
