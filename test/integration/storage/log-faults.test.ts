/** The log of a real process whose disk fails or hangs. Needs cc for the fsync shim. */

import path from 'node:path';
import t from 'tap';
import { openLog } from '../../../src/storage/log/log.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Shim } from '../../shim/fsync-shim.js';
import { Child } from '../../unit/child.js';

const WRITER = 'test/unit/storage/log/log-writer.ts';
/** Longer than a sync of the real disk takes while other tests write to it. */
const SILENCE_MS = 3_000;

t.test('on a disk that fails or fills up the node ends and never retries', async (t) => {
  const cases = ['on', 'off'].flatMap((tail) => [
    [tail, 'EIO'] as const,
    [tail, 'ENOSPC'] as const,
  ]);
  for (const [tail, code] of cases) {
    const directory = t.testdir({ data: {} });
    const shim = new Shim(directory);
    const words = [path.join(directory, 'data'), '2000', '4'];
    const child = new Child(t, WRITER, words, { ...shim.environment, LOG_WRITER_TAIL: tail });
    await child.reach('durable', 20);
    shim.fail(code);
    const { signal } = await child.ended;
    t.equal(signal, 'SIGKILL');
    t.match(child.lines.at(-1), /^fatal/, 'nothing is reported durable after the failure');
    t.match(child.errors, /^holdfast: node 1 ends: /);
    const durable = child.last('durable');
    const { log, state } = await openLog({ directory: words[0]!, nodeId: 1, onFatal: t.fail });
    t.ok(state.lastIndex >= durable, `${code}: what was reported is still there`);
    await log.close();
  }
});

t.test('a disk that stays silent ends the node, one that is slow does not', async (t) => {
  const directory = t.testdir({ data: {} });
  const shim = new Shim(directory);
  const words = [path.join(directory, 'data'), '2000', '4', String(64 << 20), String(SILENCE_MS)];
  const child = new Child(t, WRITER, words, shim.environment);
  await child.reach('durable', 20);
  shim.delay(200);
  const slow = child.last('durable');
  // At most four entries a write, of 200 ms: slow for longer than it may be silent.
  await child.reach('durable', slow + 80);
  shim.hold();
  const { signal } = await child.ended;
  t.equal(signal, 'SIGKILL');
  t.equal(child.lines.at(-1), `fatal the log has not answered for ${SILENCE_MS} ms`);
});

t.test(
  'a hung commit of what the tail holds ends the node, when idle and at a start',
  async (t) => {
    const directory = t.testdir({ data: {} });
    const shim = new Shim(directory);
    const words = [path.join(directory, 'data'), '100', '1', String(64 << 20), String(SILENCE_MS)];
    const environment = { ...shim.environment, LOG_WRITER_LAST: '1' };
    const fatal = `fatal the log has not answered for ${SILENCE_MS} ms`;
    shim.holdIn('/segment-');
    for (const lines of [['open 0', 'durable 1', fatal], [fatal]]) {
      const child = new Child(t, WRITER, words, environment);
      t.equal((await child.ended).signal, 'SIGKILL');
      t.strictSame(child.lines, lines);
    }
  },
);

t.test('a node that was stopped for longer than the silence allows goes on', async (t) => {
  const directory = t.testdir({});
  const child = new Child(t, WRITER, [
    directory,
    '2000',
    '4',
    String(64 << 20),
    String(SILENCE_MS),
  ]);
  await child.reach('durable', 20);
  child.signal('SIGSTOP');
  const stoppedAt = performance.now();
  await waitFor(
    'more than the allowed silence',
    () => performance.now() - stoppedAt > 1.5 * SILENCE_MS,
  );
  const before = child.last('durable');
  child.signal('SIGCONT');
  await child.reach('durable', before + 60);
  t.pass('it still writes');
  await child.kill();
});
