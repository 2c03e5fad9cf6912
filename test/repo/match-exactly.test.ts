/** matchExactly rejects the extra elements and characters that t.match accepts. */

import t from 'tap';
import { containing, matchExactly, mismatchesOf } from './match-exactly.js';

t.test('an array or an empty string of another length is a mismatch at any depth', async (t) => {
  t.strictSame(mismatchesOf([1, 2], [1]), ['value has length 2, expected 1']);
  t.strictSame(mismatchesOf([{ a: [1], b: 'x' }], [{ a: [], b: '', c: [] }]), [
    'value.0.a has length 1, expected 0',
    "value.0.b is 'x', expected ''",
    'value.0.c has length undefined, expected 0',
  ]);
});

t.test('a part of a string is a mismatch, unless the pattern asks for a part', async (t) => {
  t.strictSame(mismatchesOf({ type: 'no-leader' }, { type: 'leader' }), [
    "value.type is 'no-leader', expected 'leader'",
  ]);
  matchExactly(t, { text: 'see a.b (c)' }, { text: containing('a.b (c') });
  t.notMatch('axb', containing('a.b'));
});

t.test('extra properties and regular expressions match as in t.match', async (t) => {
  matchExactly(t, [{ a: [], b: 'text', c: 1 }], [{ a: [], b: /^t/ }]);
});
