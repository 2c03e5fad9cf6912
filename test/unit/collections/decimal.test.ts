/** The fast formatter of tokens gives the same text as String. */
import t from 'tap';
import { decimalOf } from '../../../src/collections/decimal.js';

t.test('numbers around each boundary are exact, in any order', async (t) => {
  const edges = [1, 1e9, 2e9, 2 ** 31, 2 ** 32, 1.9e15, 1.9e15 + 1e9, 9_007_199e9, 2 ** 53 - 2];
  const values = edges.flatMap((edge) => [edge - 1, edge, edge + 1]);
  const both = [...values, ...[...values].reverse()];
  t.strictSame(both.map(decimalOf), both.map(String));
});
