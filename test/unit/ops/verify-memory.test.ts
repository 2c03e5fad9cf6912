/** What `verify` keeps of a long audit stream, and what it shows while it reads one. */
import t from 'tap';
import { Findings } from '../../../src/ops/verify/finding.js';
import { checkStream } from '../../../src/ops/verify/stream-check.js';
import { StreamModel } from '../../../src/ops/verify/stream-model.js';
import type { Progress } from '../../../src/storage/progress.js';
import { eventAt, OLDEST, SyntheticStream } from './synthetic-stream.js';

const newModel = (first = OLDEST) => new StreamModel(first, { add: (...all) => t.fail(`${all}`) });

t.test('each page is checked before the next is read', async (t) => {
  const { calls } = t.capture(StreamModel.prototype, 'take', StreamModel.prototype.take);
  const unchecked: number[] = [];
  const node = new SyntheticStream(1_100, (from) => unchecked.push(from - OLDEST - calls.length));
  await checkStream(node, new Findings());
  t.strictSame(unchecked, [0, 0, 0]);
});

t.test('a lock that is idle again is forgotten, however it was used', async (t) => {
  const model = newModel();
  for (let at = 0; at < 100; at += 1) model.take(eventAt(OLDEST + at));
  t.equal(Reflect.get(model, 'locks').size, 0);
});

t.test('a holder or delay from before the stream may outlast a later lease', async (t) => {
  function compareAfter(first: number, type: string, mode: string, live: object) {
    const model = newModel(first);
    const lease = { name: 'a', mode, fencing_token: first };
    model.take({ ...lease, type: 'granted', revision: first });
    model.take({ ...lease, type, revision: first + 1 });
    const idle = { name: 'a', mode, token: 0, waiters: 0, lastRevision: first + 1 };
    return model.compare({ ...idle, ...live });
  }
  const delay = { isDelayed: true };
  t.equal(compareAfter(9, 'share_ended', 'shared', { token: 5 }), null);
  t.equal(compareAfter(9, 'ended', 'shared', delay), null);
  t.not(compareAfter(9, 'ended', 'shared', { ...delay, token: 5 }), null);
  t.not(compareAfter(9, 'ended', 'shared', { ...delay, waiters: 1 }), null);
  t.not(compareAfter(9, 'ended', 'exclusive', delay), null);
  t.not(compareAfter(1, 'ended', 'shared', delay), null);
});

t.test('the report of one node keeps no locks while the next node is read', async (t) => {
  const report = await checkStream(new SyntheticStream(10), new Findings());
  t.strictSame(report, { from: OLDEST, to: OLDEST + 9, events: 10, locks: 0, blocks: new Map() });
});

t.test('progress covers the events that arrive meanwhile, and locks read again', async (t) => {
  // The last event is a grant, which has ended when its lock is read again.
  const node = new SyntheticStream(10, (from) => {
    node.events = from === OLDEST ? 2_001 : 2_002;
  });
  const last = new Map<string, Progress['done']>();
  await checkStream(node, new Findings(), ({ step, done }) => last.set(step, done));
  t.strictSame(Object.fromEntries(last), {
    'reading the audit stream': 2_001,
    'comparing the state': 0,
    'reading changed locks again': 1,
  });
});
