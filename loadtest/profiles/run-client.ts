/**
 * The profile `client` runs the built client with default options. The raw generator and
 * `withLock` run on the same nodes, with the same names and the same number in flight.
 */

import type { Target } from '../cluster/target.js';
import { LibraryLoad } from '../library/library-load.js';
import type { Load } from '../loads/load.js';
import { SAMPLE_WARM_UP_MS, sampleOf } from '../meters/sample.js';
import { runLoad, type Window, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn, type Measured, plain, type Round } from './run.js';
import { closedLoop, warmNodes } from './run-closed.js';

/** The report's field for each load, and its title. */
const TITLES = { raw: 'raw', client: 'client', with_lock: 'withLock' } as const;
type Side = keyof typeof TITLES;

export async function runClient(
  target: Target,
  options: BenchOptions,
  round: Round,
): Promise<Measured> {
  const loadOf = async (side: Side): Promise<Load> => {
    if (side === 'raw') return closedLoop(target, options);
    const inflight = options.inflight ?? 1;
    return LibraryLoad.holdfast(target, inflight, side === 'with_lock', round.build);
  };
  const sides: Side[] = options.against === null ? ['raw', 'client', 'with_lock'] : ['client'];
  const warming = await warmNodes(target, warmUpMsFor(options.durationS));
  const windows = new Map<Side, Window>();
  for (const side of inTurn(sides, round.index)) {
    const load = await loadOf(side);
    const title = TITLES[side];
    windows.set(side, await runLoad(target, load, options.durationS, title, SAMPLE_WARM_UP_MS));
  }
  const all = [...windows];
  const beside = all.filter(([side]) => side !== 'client');
  const extra = Object.fromEntries(beside.map(([side, window]) => [side, sampleOf(window)]));
  return {
    ...plain(windows.get('client') as Window, extra),
    meters: [warming, ...all.map(([, window]) => window.meter)],
    latencies: new Map(all.map(([side, window]) => [TITLES[side], window.meter.total()])),
    shape: { connections: 1 },
  };
}
