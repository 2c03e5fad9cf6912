/** The profiles `zipf` and `hot`, in which acquires wait for each other. */
import type { Target } from '../cluster/target.js';
import { Hot } from '../loads/hot.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { ZipfLoad } from '../loads/zipf.js';
import { runLoad, type Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { type Measured, plain } from './run.js';
import { closedLoop } from './run-closed.js';

const ZIPF_PARKED = 16_384;

export async function runZipf(target: Target, options: BenchOptions): Promise<Measured> {
  const sliceS = options.durationS / 2;
  const slices: Window[] = [];
  const headline = async (stem: string): Promise<void> => {
    const load = await closedLoop(target, options, stem);
    slices.push(await runLoad(target, load, sliceS, 'headline'));
  };
  await headline('before');
  const load = new ZipfLoad({
    leader: await target.leader(),
    connections: options.connections,
    inflight: options.inflight ?? 1,
    parked: ZIPF_PARKED,
    names: NAMES_DEFAULT,
    sessionTtlMs: sessionTtlMs(options.durationS),
  });
  const window = await runLoad(target, load, options.durationS, 'zipf');
  await headline('after');
  const rates = slices.map((slice) => slice.ops / slice.seconds);
  const beside = rates.reduce((sum, rate) => sum + rate, 0) / rates.length;
  return {
    ...plain(window, {
      headline_ops_per_second: rates.map(Math.round),
      ratio_to_headline: Number((window.ops / window.seconds / beside).toFixed(3)),
      waits_timed_out: load.meter.refusals,
      waiting_most: load.parkedMost,
    }),
    meters: [...slices.map((slice) => slice.meter), load.meter],
  };
}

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
