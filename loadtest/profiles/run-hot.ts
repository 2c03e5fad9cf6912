/** The profile `hot`, in which all acquires wait for one lock. */
import type { Target } from '../cluster/target.js';
import { Hot } from '../loads/hot.js';
import { sessionTtlMs } from '../loads/load.js';
import { runLoad } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { type Measured, plain } from './run.js';

export async function runHot(target: Target, options: BenchOptions): Promise<Measured> {
  const waiters = options.inflight ?? 1;
  const load = new Hot({
    leader: await target.leader(),
    connections: options.connections,
    waiters,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  const window = await runLoad(target, load, options.durationS, options.profile);
  return plain(window, {
    waiters,
    hand_overs_per_second: Math.round(load.handOvers / window.seconds),
  });
}
