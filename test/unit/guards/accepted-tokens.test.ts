/** Which fences rely on a mark that the store has confirmed. */
import t from 'tap';
import { AcceptedTokens } from '../../../src/guards/accepted-tokens.js';
import { REMEMBERED_LOCKS_MAX } from '../../../src/guards/limits.js';

const writer = (token: number, lock = 'a') => ({ lock, token, kind: 'exclusive' as const });
const reader = (token: number) => ({ lock: 'a', token, kind: 'shared' as const });

t.test('only the accepted token relies on its mark, also after a downgrade', async (t) => {
  const accepted = new AcceptedTokens();
  accepted.remember(writer(5));
  accepted.remember(writer(4));
  const fences = [writer(5), reader(5), writer(4), writer(6), reader(6), writer(5, 'b')];
  t.strictSame(
    fences.map((fence) => accepted.floorOf(fence)),
    [5, 5, 0, 0, 0, 0],
  );
});

t.test("the first writer after a reader relies on the reader's mark", async (t) => {
  const accepted = new AcceptedTokens();
  accepted.remember(reader(8));
  accepted.remember(reader(7));
  const fences = [writer(9), writer(9), writer(10)];
  t.strictSame(
    fences.map((fence) => accepted.floorOf(fence)),
    [8, 8, 0],
  );
});

t.test('it forgets the locks that were used longest ago', async (t) => {
  const accepted = new AcceptedTokens();
  const count = 1_000_000;
  for (let at = 1; at <= count; at += 1) accepted.remember(writer(at, `lock/${at}`));
  const floorAt = (at: number) => accepted.floorOf(writer(at, `lock/${at}`));
  t.equal(floorAt(count - REMEMBERED_LOCKS_MAX), 0);
  const kept = Array.from({ length: REMEMBERED_LOCKS_MAX / 2 }, (_, back) => count - back);
  t.equal(kept.filter((at) => floorAt(at) !== at).length, 0);
});
