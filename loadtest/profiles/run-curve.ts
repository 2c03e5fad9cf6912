/** The `load-curve` profile: the latency of an acquire at each offered rate and cluster size. */
import { CommandKind } from '../../src/schema/commands.js';
import type { Target } from '../cluster/target.js';
import { NAMES_DEFAULT, sessionTtlMs } from '../loads/load.js';
import { OpenLoop } from '../loads/open-loop.js';
import type { Latency } from '../meters/latency.js';
import { runLoad, runUnrecorded, WARM_UP_MS, type Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { rounded } from '../reports/report.js';
import { format } from '../reports/spread.js';
import { inTurn, type Judged, type Measured, type OnNodes, plain, type Round } from './run.js';

const STEP_WARM_UP_MS = 2_000;
const VIRTUAL_CLIENTS_MAX = 32_768;

export interface CurvePoint {
  readonly nodes: number;
  /** Operations a second that were offered. */
  readonly rate: number;
  readonly ops_per_second: number;
  readonly refusals: number;
  readonly acquire_p50_ms: number;
  readonly acquire_p99_ms: number;
  /** The mean wait for the generator's timer, which the latencies leave out. */
  readonly timer_wait_ms: number;
}

export function nodesTitle(nodes: number): string {
  return nodes === 1 ? '1 node' : `${nodes} nodes`;
}

class CurveRound {
  readonly points: CurvePoint[] = [];
  readonly latencies = new Map<string, Latency>();

  constructor(
    private readonly options: BenchOptions,
    private readonly round: Round,
  ) {}

  async run(target: Target): Promise<Measured> {
    const { rates, durationS } = this.options;
    const { nodes } = target;
    const titleOf = (rate: number): string => `${nodesTitle(nodes)}, ${format(rate)}/s`;
    // A closed loop makes few batches, and would leave the code that runs once a batch cold.
    const middle = rates[rates.length >> 1] as number;
    const warming = await this.loadAt(target, middle);
    const meters = [await runUnrecorded(target, warming, WARM_UP_MS, titleOf(middle))];
    const windows = new Map<number, Window>();
    for (const rate of inTurn(rates, this.round.index)) {
      const load = await this.loadAt(target, rate);
      const window = await runLoad(target, load, durationS, titleOf(rate), STEP_WARM_UP_MS);
      const acquires = load.meter.latencyOf(CommandKind.Acquire);
      this.points.push({
        nodes,
        rate,
        ops_per_second: Math.round(window.ops / window.seconds),
        refusals: load.meter.refusals,
        acquire_p50_ms: acquires.at(50),
        acquire_p99_ms: acquires.at(99),
        timer_wait_ms: rounded(load.timerWaitMs, 3),
      });
      this.latencies.set(titleOf(rate), acquires);
      windows.set(rate, window);
      meters.push(load.meter);
    }
    const errors = meters.reduce((sum, meter) => sum + meter.errors, 0);
    const checks = [{ name: 'errors', isKept: errors === 0, detail: `${errors} at all rates` }];
    return { ...plain(windows.get(middle) as Window), meters, checks, shape: { rate: middle } };
  }

  private async loadAt(target: Target, rate: number): Promise<OpenLoop> {
    const { connections, durationS } = this.options;
    return new OpenLoop({
      leader: await target.leader(),
      connections,
      sessions: connections,
      names: NAMES_DEFAULT,
      sessionTtlMs: sessionTtlMs(durationS),
      acquiresPerSecond: rate / 2,
      renewalsPerSecond: 0,
      held: 0,
      // Each lease is then held for about a second.
      churning: Math.min(rate + 1, VIRTUAL_CLIENTS_MAX),
      omitsTimerWait: true,
    });
  }
}

/** The report's own fields cover the largest cluster at the middle rate. */
export async function curveRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const state = new CurveRound(options, round);
  const results: Judged[] = [];
  for (const nodes of inTurn(options.nodes, round.index)) {
    results.push(await measure((target) => state.run(target), { nodes }));
  }
  const own = results.sort((a, b) => a.nodes - b.nodes).pop() as Judged;
  const others = results.flatMap(({ nodes, run, verdict }) =>
    [...verdict.checks, ...run.checks].map((check) => {
      return { ...check, name: `${nodesTitle(nodes)}: ${check.name}` };
    }),
  );
  const curve = state.points.sort((a, b) => a.nodes - b.nodes || a.rate - b.rate);
  const checks = [...own.run.checks, ...others];
  return { ...own, run: { ...own.run, extra: { curve }, checks, latencies: state.latencies } };
}
