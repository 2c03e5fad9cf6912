/** Node aborts the process when a thread is terminated while it loads a module or an addon. */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { filesBelow, projectFile } from '../../repo/paths.js';
import { Child } from '../child.js';

const ROUNDS = 8;

t.test('a pool that is closed lets its thread finish loading', async (t) => {
  const child = new Child(t, 'test/unit/workers/close-while-starting.ts', [String(ROUNDS)]);
  t.strictSame(await child.ended, { code: 0, signal: null }, child.errors);
  t.strictSame(child.lines, [`finished ${ROUNDS}`]);
});

t.test('the history and scrub threads are asked to exit, not terminated', async (t) => {
  const terminating = filesBelow('src').filter((file) =>
    /[wW]orker\??\.terminate\(/.test(readFileSync(projectFile(file), 'utf8')),
  );
  // The log thread is terminated only after it has reported that it cannot open the log.
  // An I/O thread has no LMDB, and is terminated only after it has failed, when the node ends.
  t.strictSame(terminating, ['src/net/threads/io-thread.ts', 'src/storage/log/log.ts']);
});
