/** The profiles that are one closed loop, and the warm-up that other profiles run first. */

import type { Target } from '../cluster/target.js';
import { ClosedLoop } from '../loads/closed-loop.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import type { Meter } from '../meters/meter.js';
import { runLoad, runUnrecorded } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { type Measured, plain, type Runner } from './run.js';

type Shape = Pick<BenchOptions, 'connections' | 'inflight' | 'durationS'>;

const WARMING: Shape = { connections: 8, inflight: 1_024, durationS: 11 };
const MS_PER_S = 1_000;

export async function closedLoop(
  target: Target,
  shape: Shape,
  stem = 'load',
  firstSlot = 0,
): Promise<ClosedLoop> {
  return new ClosedLoop({
    leader: await target.leader(),
    connections: shape.connections,
    inflight: shape.inflight ?? 1,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(shape.durationS),
    stem,
    firstSlot,
  });
}

export async function runClosed(target: Target, options: BenchOptions): Promise<Measured> {
  const load = await closedLoop(target, options);
  return plain(await runLoad(target, load, options.durationS, options.profile));
}

/** Runs an unrecorded load, so that the nodes compile their code and grow their tables. */
export async function warmNodes(target: Target, ms: number, stem = 'load'): Promise<Meter> {
  const load = await closedLoop(target, WARMING, stem);
  return runUnrecorded(target, load, ms, 'closed loop');
}

/**
 * Warms the nodes up before a low-rate load. Otherwise it would measure interpreted code and JIT
 * compilation for minutes.
 */
export function warmed(runner: Runner): Runner {
  return async (target, options, round) => {
    const warming = await warmNodes(target, WARMING.durationS * MS_PER_S, 'warm');
    const run = await runner(target, options, round);
    return { ...run, meters: [warming, ...run.meters] };
  };
}
