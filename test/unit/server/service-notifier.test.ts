/** When a node tells systemd that it has started, on a virtual clock. */
import t, { type Test } from 'tap';
import {
  LEADERLESS_MS,
  type Readiness,
  ServiceNotifier,
} from '../../../src/server/service-notifier.js';

const READY = { reason: '', isCatchingUp: true };
const BEHIND = { reason: 'catching up', isCatchingUp: true };
const ALONE = { reason: 'no leader', isCatchingUp: false };

function scene(t: Test) {
  // The mock timers of Node 20 keep an interval that its own callback has cleared.
  const intervals = new Map<() => void, number>();
  t.capture(
    globalThis,
    'setInterval',
    (run: () => void, ms: number) => intervals.set(run, ms) && run,
  );
  t.capture(globalThis, 'clearInterval', (run: () => void) => intervals.delete(run));
  const sent: string[] = [];
  const notifier = new ServiceNotifier(async (words) => void sent.push(words.join(' ')));
  let now: Readiness = ALONE;
  /** Resolves with what is sent while the node is in this state. */
  const spend = async (state: Readiness, ms: number): Promise<string[]> => {
    now = state;
    for (const [run, everyMs] of intervals) {
      for (let left = ms; left >= everyMs && intervals.has(run); left -= everyMs) run();
    }
    await new Promise(setImmediate);
    return sent.splice(0);
  };
  return { notifier, spend, open: () => notifier.follow(() => now) };
}

t.test('a node that catches up has started only when it is ready', async (t) => {
  const { spend, open } = scene(t);
  open();
  t.strictSame(await spend(ALONE, LEADERLESS_MS - 100), ['STATUS=not ready: no leader']);
  t.strictSame(await spend(BEHIND, 100 * LEADERLESS_MS), ['STATUS=not ready: catching up']);
  t.strictSame(await spend(ALONE, LEADERLESS_MS - 100), ['STATUS=not ready: no leader']);
  t.strictSame(await spend(READY, 100), ['STATUS=started READY=1']);
  t.strictSame(await spend(ALONE, 2 * LEADERLESS_MS), [], 'a serving node starts no process');
});

t.test('a node without a majority does not hold up the start of the others', async (t) => {
  const { spend, open } = scene(t);
  open();
  t.equal((await spend(ALONE, LEADERLESS_MS)).at(-1), 'STATUS=not ready: no leader READY=1');
  t.strictSame(await spend(READY, 100), ['STATUS=started']);
});

t.test('a node that waits for its bootstrap has started, and says so once', async (t) => {
  const { notifier, spend, open } = scene(t);
  for (let round = 0; round < 3; round += 1) notifier.onWaiting('no cluster\nMAINPID=1');
  t.strictSame(await spend(ALONE, 0), ['STATUS=not ready: no cluster MAINPID=1 READY=1']);
  open();
  t.strictSame(await spend(READY, 100), ['STATUS=started']);
});
