/** Runs a test of a port twice: with its sockets on the main thread, and on an I/O thread. */
import t, { type Test } from 'tap';
import { OPEN_POLICY } from '../../../src/net/port-policy.js';
import { loadDuplicate } from '../../../src/net/threads/descriptors.js';
import { IoThreads, type IoThreadsOptions } from '../../../src/net/threads/io-threads.js';

const duplicate = await loadDuplicate();
const threaded = new WeakSet<Test>();

export const NEEDS_THREADS = { skip: typeof duplicate === 'string' && duplicate };

export function testBothWays(name: string, body: (t: Test) => Promise<void>): void {
  t.test(name, body);
  t.test(`${name}, on an I/O thread`, NEEDS_THREADS, (t) => {
    threaded.add(t);
    return body(t);
  });
}

export async function startThreads(t: Test, options: Partial<IoThreadsOptions> = {}) {
  if (typeof duplicate === 'string') throw new Error(duplicate);
  const onFailure = (reason: string): void => void t.fail(reason);
  const defaults = { count: 1, keptMax: 0, duplicate, policy: OPEN_POLICY, onFailure };
  const threads = new IoThreads({ ...defaults, ...options });
  t.teardown(() => threads.close());
  await threads.started();
  return threads;
}

/** Null unless `t` is the second run of testBothWays. */
export async function threadsFor(t: Test, policy = OPEN_POLICY): Promise<IoThreads | null> {
  return threaded.has(t) ? startThreads(t, { policy }) : null;
}
