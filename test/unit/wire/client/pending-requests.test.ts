/** The table of pending requests behaves as a Map in insertion order would. */
import assert from 'node:assert/strict';
import t from 'tap';
import { Prng } from '../../../../src/collections/prng.js';
import { CORRELATION_MAX } from '../../../../src/limits.js';
import { PendingRequests } from '../../../../src/wire/client/pending-requests.js';

for (const last of [1, 2 ** 31 - 500, CORRELATION_MAX - 500]) {
  t.test(`random adds and deletes, with ids from ${last} on`, async (t) => {
    const table = Object.assign(new PendingRequests<string>(), { last });
    const model = new Map<number, string>();
    const prng = new Prng(last % 1_000);
    const ids = [0];
    for (let step = 0; step < 4_000; step += 1) {
      if (prng.below(5) < 2) {
        const id = table.add(`request ${step}`);
        assert.ok(id >= 1 && id <= CORRELATION_MAX && !ids.includes(id));
        model.set(id, `request ${step}`);
        ids.push(id);
      } else {
        // An unknown id, also one with the slot of a pending request, changes nothing.
        const id = ids[prng.below(ids.length)] + (prng.below(4) === 0 ? 2 ** 20 : 0);
        assert.equal(table.get(id), model.get(id));
        table.delete(id);
        model.delete(id);
      }
      assert.equal(table.size, model.size);
    }
    t.ok(model.size > 100);
    t.strictSame(table.values(), [...model.values()]);
    table.clear();
    t.strictSame([table.size, table.values()], [0, []]);
  });
}
