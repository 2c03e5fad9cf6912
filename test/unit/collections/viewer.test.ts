/** A view has the offsets and the bounds of its bytes, and is made once for them. */
import t from 'tap';
import { Viewer } from '../../../src/collections/viewer.js';

t.test('two ranges of one buffer have a view each, and no byte beside them', async (t) => {
  const whole = Uint8Array.from({ length: 12 }, (_, at) => at);
  const [first, second] = [whole.subarray(1, 5), whole.subarray(6, 10)];
  const viewer = new Viewer();
  t.equal(viewer.of(first).getInt32(0), 0x01020304);
  t.equal(viewer.of(second).getInt32(0), 0x06070809);
  t.throws(() => viewer.of(second).getInt32(1), RangeError);
});

t.test('the same bytes have the same view, which shows what was written since', async (t) => {
  const bytes = new Uint8Array(4);
  const viewer = new Viewer();
  const view = viewer.of(bytes);
  bytes[3] = 7;
  t.equal(viewer.of(bytes), view);
  t.equal(view.getInt32(0), 7);
});
