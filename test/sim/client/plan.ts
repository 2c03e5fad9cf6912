/** Draws what kind of run a seed of the client simulation is: cluster, network and workload. */
import type { SimClusterOptions } from '../sim-cluster.js';
import type { World } from '../world.js';

/**
 * What a seed with primitives stresses beside the common workload. Their number shares no factor
 * with the other periods by which seeds differ.
 */
const THEMES = [
  'mixed',
  // Callers follow the guide after UNKNOWN_OUTCOME, LOCK_BUSY of an upgrade, and DEADLOCK.
  'recoveries',
  // Requests of a broken connection reach the node after their results are forgotten.
  'late requests',
  // Concurrent branches upgrade and downgrade, and timers outlive their withLock.
  'reentrancy',
  // acquireInOrder and acquireAll compete for three locks, some under a maximum hold.
  'lock order',
  // Leases whose TTL is below three round trips share a session with long ones.
  'slow links',
  // Writers outlast their lease while readers upgrade. Operators force releases.
  'stale holders',
] as const;
export type Theme = (typeof THEMES)[number];

export interface ClientPlan {
  readonly cluster: SimClusterOptions;
  /** False: nothing fails except what callers cause by aborts, short deadlines and bad values. */
  readonly hasFaults: boolean;
  /** Client processes that run at one time, and the concurrent callers in each. */
  readonly processes: number;
  readonly callers: number;
  /** One more process only reads, with short deadlines, so no renewal tests its connection. */
  readonly hasPoller: boolean;
  /** The locks that callers compete for. */
  readonly locks: readonly string[];
  readonly workloadMs: number;
  /** One fault stops all clients for this long, past their retries or their sessions; else 0. */
  readonly outageMs: number;
  /** Least and greatest one-way delay between a client and a node. */
  readonly delayUs: readonly [number, number];
  /** Least and greatest time between two faults. */
  readonly faultGapMs: readonly [number, number];
  /** Share of a node's writes at which the connection breaks, so that the answer is lost. */
  readonly lostAnswerShare: number;
  /** One client takes more locks at once than its session's window holds, beside a wait. */
  readonly hasLargeBurst: boolean;
  /** The first client has many waits for one lock, and is killed. */
  readonly hasCrowd: boolean;
  /** Callers also use modes, sets, owners, hold limits, take-over and policies. */
  readonly hasPrimitives: boolean;
  readonly theme: Theme;
  /** Added to the delay in each direction while the workload is on. */
  readonly slowLinkUs: number;
  /** Share of a client's writes that reach the node only after their results are forgotten. */
  readonly lateRequestShare: number;
}

/** Every shared lock, and every lock that streams follow, has this prefix. */
export const LOCK_PREFIX = 'lock/';
/** Only acquireInOrder and acquireAll take these locks, and only exclusively. */
export const ORDERED_PREFIX = `${LOCK_PREFIX}ordered/`;
/** Readers that upgrade meet stale writers at this lock. */
export const CONTENDED_LOCK = `${LOCK_PREFIX}contended`;
/** More than ten round trips of the slowest link. */
export const LONG_LEASE_MS = 4_500;
/** The shortest retention of results that a cluster allows. */
export const SHORT_RETENTION_MS = 1_000;
const CLOCK_RATE_MIN = 0.99;
export const CLOCK_RATE_MAX = 1.01;
const FAULTLESS_EVERY = 4;
/** Odd, so that large bursts occur both with and without faults. */
const LARGE_BURST_EVERY = 25;
/** A multiple of FAULTLESS_EVERY, because a failover would lengthen the leases of the dead. */
const CROWD_EVERY = 20;
/** Short TTLs fit more expiries into a run, and a small table of ended leases is quick to make. */
const SETTINGS = { leaseTtlMsLeast: 200, sessionTtlMsLeast: 200, endedLeasesMax: 4_096 };

/** One of `choices`, each equally likely. */
export function pick<T>(world: World, choices: readonly T[]): T {
  return choices[world.prng.below(choices.length)] as T;
}

/** A clock rate within the documented 1 %; half of all clocks are at one end of the range. */
export function drawClockRate(world: World): number {
  if (world.chance(0.5)) return pick(world, [CLOCK_RATE_MIN, CLOCK_RATE_MAX]);
  return CLOCK_RATE_MIN + world.prng.nextDouble() * (CLOCK_RATE_MAX - CLOCK_RATE_MIN);
}

export function drawClientPlan(seed: number, world: World): ClientPlan {
  return drawPlainPlan(seed, world, seed % FAULTLESS_EVERY !== 0);
}

function drawPlainPlan(seed: number, world: World, hasFaults: boolean): ClientPlan {
  const outageMs = hasFaults && world.chance(0.1) ? pick(world, [11_000, 16_000, 32_000]) : 0;
  const compaction = { entries: 120, logBytes: 1 << 20, tailEntries: 10 };
  return {
    cluster: {
      nodes: world.chance(0.1) ? 5 : 3,
      settings: SETTINGS,
      ...(hasFaults && world.chance(0.1) ? { compaction } : {}),
    },
    hasFaults,
    processes: world.between(2, 3),
    callers: world.between(2, 4),
    hasPoller: hasFaults && world.chance(0.6),
    locks: Array.from({ length: world.between(2, 6) }, (_, at) => `${LOCK_PREFIX}${at}`),
    workloadMs: world.between(3_000, 6_500) + outageMs,
    outageMs,
    delayUs: [100, pick(world, hasFaults ? [300, 4_000, 25_000] : [300, 4_000])],
    faultGapMs: [50, world.between(500, 2_500)],
    lostAnswerShare: hasFaults ? pick(world, [0, 0, 0.01, 0.05]) : 0,
    hasLargeBurst: seed % LARGE_BURST_EVERY === 0,
    hasCrowd: seed % CROWD_EVERY === FAULTLESS_EVERY,
    hasPrimitives: false,
    theme: 'mixed',
    slowLinkUs: 0,
    lateRequestShare: 0,
  };
}

export function themeOf(seed: number): Theme {
  return THEMES[seed % THEMES.length] as Theme;
}

/** Late requests are faults. The checkers of renewals and deadlocks need seeds without any. */
function hasFaultsWithPrimitives(seed: number): boolean {
  const theme = themeOf(seed);
  if (theme === 'slow links' || theme === 'lock order') return seed % FAULTLESS_EVERY === 1;
  return theme === 'late requests' || seed % FAULTLESS_EVERY !== 0;
}

/** What a theme changes in `plan`. */
function drawThemed(plan: ClientPlan, world: World): Partial<ClientPlan> {
  const { cluster, theme, hasFaults, outageMs } = plan;
  if (theme === 'slow links') {
    const slowLinkUs = world.between(100_000, 200_000);
    return { slowLinkUs, workloadMs: LONG_LEASE_MS + 2_000 + outageMs };
  }
  if (theme === 'late requests') {
    const settings = { ...cluster.settings, resultRetentionMs: SHORT_RETENTION_MS };
    return { cluster: { ...cluster, settings }, lateRequestShare: pick(world, [0.005, 0.02]) };
  }
  if (theme !== 'recoveries' || !hasFaults) return {};
  // Replays need lost answers, and a wrong sample of time lasts for about a round trip.
  return { lostAnswerShare: pick(world, [0.01, 0.05]), delayUs: [100, 25_000] };
}

/** Busier and shorter, with frequent snapshots, paused entries and backlogs of expiries. */
export function drawPrimitivesPlan(seed: number, world: World): ClientPlan {
  const plan = drawPlainPlan(seed, world, hasFaultsWithPrimitives(seed));
  const compaction = { entries: pick(world, [20, 60]), logBytes: 1 << 20, tailEntries: 5 };
  const cluster = {
    nodes: 3,
    settings: {
      ...SETTINGS,
      ...(plan.hasFaults && world.chance(0.3) && { expiriesPerEntryMax: 1 }),
    },
    ...(world.chance(0.4) && { compaction }),
    ...(world.chance(0.2) && { applyStepsMax: world.between(1, 4) }),
  };
  const outageMs = Math.min(plan.outageMs, 4_000);
  const common = {
    ...plan,
    cluster,
    callers: plan.callers + 1,
    hasPoller: false,
    locks: plan.locks.slice(0, 4),
    workloadMs: world.between(2_000, 4_000) + outageMs,
    outageMs,
    hasLargeBurst: false,
    hasCrowd: false,
    hasPrimitives: true,
    theme: themeOf(seed),
  };
  return { ...common, ...drawThemed(common, world) };
}
