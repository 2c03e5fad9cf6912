/**
 * Searches for the highest rate that five nodes sustain. The load is an open loop, so a stall
 * counts against every operation that was due during it.
 */
import { isLostRound, type LeaderLoss, type LostRound } from '../cluster/leader-loss.js';
import type { ProbeReading } from '../meters/probe.js';
import type { Summary } from '../rounds/rounds.js';
import { UsageError } from '../usage-error.js';

/** The rate that the product is designed for. The search starts there by default. */
export const DESIGN_RATE = 100_000;
export const RATE_STEP = 10_000;
export const P99_MS_MAX = 200;
/** Long enough to contain snapshots at their default distance. */
export const SUSTAINED_S = 60;
export const SUSTAINED_ROUNDS = 3;
/** A round is repeated if the probe saw a stall this long, or this much stolen time. */
export const STALL_MS_MAX = 100;
export const STOLEN_PERCENT_MAX = 10;
export const REPEATS_MAX = 2;

export interface Attempt {
  readonly rate: number;
  /** Null if the leader was lost. */
  readonly p99_ms: number | null;
  readonly refusals: number | null;
  readonly snapshots: number | null;
  readonly is_sustained: boolean;
  /** The earlier runs of this round, which the machine disturbed. */
  readonly repeats?: number;
  readonly probe?: ProbeReading | undefined;
  readonly leader_lost?: Omit<LeaderLoss, 'probe'>;
  /** The rest is absent if the leader was lost. */
  readonly warm_up_dropped?: number | null;
  readonly ops_per_commit?: number;
  readonly leader_main_cpu_us_per_op?: number | null;
  readonly leader_cpu_us_per_op?: number | null;
}

export type RoundEnd = Summary | LostRound;
/** Runs one round on new nodes. */
export type RunRound = (flags: string, round: number) => Promise<RoundEnd>;

export function sustainedFlags(rate: number | string): string {
  return `--profile open-loop --rate ${rate} --duration ${SUSTAINED_S} --warm-up 15`;
}

function failedChecks({ verified }: Summary): string[] {
  return verified.filter(({ isKept }) => isKept === false).map(({ name }) => name);
}

/** A round that only fell behind its schedule is valid. */
export function isValidRound(report: Summary): boolean {
  return report.errors === 0 && failedChecks(report).every((name) => name === 'schedule');
}

/** Throws UsageError if the round is invalid. */
function attemptOf(rate: number, report: RoundEnd): Attempt {
  if (isLostRound(report)) {
    const { probe, ...loss } = report.leader_lost;
    const unmeasured = { p99_ms: null, refusals: null, snapshots: null };
    return { rate, ...unmeasured, is_sustained: false, probe, leader_lost: loss };
  }
  const { errors, refusals, latency_ms: latency, cluster } = report;
  const failed = failedChecks(report);
  if (!isValidRound(report)) {
    const problem = `${report.command} had ${errors} errors, and failed: ${failed.join(', ')}.`;
    throw new UsageError(`${problem} Run the command again to continue from here.`, 1);
  }
  return {
    rate,
    p99_ms: latency.p99,
    refusals,
    snapshots: cluster.snapshots.made,
    is_sustained: failed.length === 0 && refusals === 0 && latency.p99 < P99_MS_MAX,
    probe: report.probe,
    warm_up_dropped: report.warm_up_dropped,
    ops_per_commit: report.ops_per_commit,
    leader_main_cpu_us_per_op: report.leader_main_cpu_us_per_op,
    leader_cpu_us_per_op: report.cpu_us_per_op.leader,
  };
}

/** It reads only the probe, whether the round has kept the rate, missed it or lost its leader. */
function isDisturbed({ probe }: Attempt): boolean {
  if (probe === undefined) return false;
  return probe.longest_stall_ms >= STALL_MS_MAX || probe.stolen_percent >= STOLEN_PERCENT_MAX;
}

/** The last run counts, even if it was disturbed too. Each run has a number of its own. */
async function runUndisturbed(runRound: RunRound, rate: number, round: number): Promise<Attempt> {
  for (let repeats = 0; ; repeats += 1) {
    const report = await runRound(sustainedFlags(rate), round + repeats * SUSTAINED_ROUNDS);
    const attempt = attemptOf(rate, report);
    if (!isDisturbed(attempt) || repeats === REPEATS_MAX) return { ...attempt, repeats };
  }
}

/**
 * Moves from `firstRate` by `stride` until the result changes, and then bisects down to RATE_STEP.
 * Returns every round that counts. A rate ends at its first failure.
 */
export async function searchSustained(
  runRound: RunRound,
  firstRate: number = DESIGN_RATE,
  stride: number = DESIGN_RATE,
  onAttempt?: (attempt: Attempt) => void,
): Promise<Attempt[]> {
  const attempts: Attempt[] = [];
  const holds = async (rate: number): Promise<boolean> => {
    for (let round = 0; round < SUSTAINED_ROUNDS; round += 1) {
      const attempt = await runUndisturbed(runRound, rate, round);
      attempts.push(attempt);
      onAttempt?.(attempt);
      if (!attempt.is_sustained) return false;
    }
    return true;
  };
  const goesUp = await holds(firstRate);
  const step = goesUp ? stride : -stride;
  let rate = firstRate + step;
  while (rate > 0 && (await holds(rate)) === goesUp) rate += step;
  let [held, failed] = goesUp ? [rate - stride, rate] : [Math.max(rate, 0), rate + stride];
  while (failed - held >= 2 * RATE_STEP) {
    const middle = held + Math.floor((failed - held) / 2 / RATE_STEP) * RATE_STEP;
    if (await holds(middle)) held = middle;
    else failed = middle;
  }
  return attempts;
}

/** The highest rate that held in all of its rounds, or 0. */
export function sustainedRate(attempts: readonly Attempt[]): number {
  const failed = attempts.filter((each) => !each.is_sustained).map(({ rate }) => rate);
  return Math.max(0, ...attempts.map(({ rate }) => rate).filter((rate) => !failed.includes(rate)));
}

/** The sustained rate or, if there is none, the highest rate that held in one round, or 0. */
export function closestRate(attempts: readonly Attempt[]): number {
  const held = attempts.filter((each) => each.is_sustained).map(({ rate }) => rate);
  return sustainedRate(attempts) || Math.max(0, ...held);
}
