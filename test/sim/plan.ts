/**
 * Derives a run's settings, clocks, network, disks and clients from its seed. Each seed picks its
 * own mix, so that rare combinations occur often enough.
 */

import type { CompactionPolicy, ShrinkPolicy } from '../../src/replica/base/options.js';
import { defaultSettings, type Settings } from '../../src/schema/settings.js';
import { clockErrorsOf } from './sim-clocks.js';
import type { World } from './world.js';

/**
 * The multiples of each number aim at a situation that drawn faults and requests reach too rarely.
 * They are primes, so that these seeds meet every other kind. The first that fits counts.
 */
export const AIM_EVERY = {
  /** Followers restart with a damaged vote, snapshot or log record, or get an altered snapshot. */
  'damaged data': 17,
  /** An entry expires only one lease, and the leader stalls for longer than a TTL. */
  'overdue leases': 19,
  /** A leader sleeps through an election and wakes up cut off, while clients still reach it. */
  'stale reads': 23,
  /** Users repeat ids with other parameters, skip sequences, and cancel acknowledged requests. */
  'reused ids': 29,
  /** Users send bursts as the shipped client does, mostly for free locks: the fast path's load. */
  'ordinary callers': 37,
} as const;
export type Aim = keyof typeof AIM_EVERY;

export interface Plan {
  readonly aim: Aim | null;
  readonly settings: Settings;
  /** Clocks outside of the assumed rates: only what needs no clock is asserted. */
  readonly areClocksWild: boolean;
  /** Least and greatest rate of a clock. */
  readonly rates: readonly [number, number];
  /** The errors of the wall clocks of node 1, 2 and so on. */
  readonly clockErrorsMs: readonly number[];
  readonly loss: number;
  readonly duplication: number;
  readonly damage: number;
  readonly delayUs: readonly [number, number];
  readonly clientDelayUs: readonly [number, number];
  readonly fsyncUs: readonly [number, number];
  readonly segmentBytesMax: number;
  readonly compaction: CompactionPolicy;
  readonly chunkBytes: number;
  readonly applyStepsMax: number;
  readonly shrinking: ShrinkPolicy | undefined;
  readonly stateBytesMax: number | undefined;
  /** Faults hit nodes while they make or fetch snapshots. */
  readonly huntsSnapshots: boolean;
  readonly workers: number;
  readonly chaosMs: number;
  /** µs between two faults, least and most. */
  readonly faultGapUs: readonly [number, number];
  /** Leaders are hunted from the beginning to the end. */
  readonly huntsLeaders: boolean;
  /** Leaders are cut off, and come back with a tail that a snapshot of the others reaches into. */
  readonly huntsTails: boolean;
  /** Disks get low and roomy again, several at a time. */
  readonly fillsDisks: boolean;
  /** Least and greatest TTL that users ask for, ms. */
  readonly ttlMs: readonly [number, number];
  readonly waitMsMax: number;
  readonly paceUs: readonly [number, number];
  /** Share of users with sessions, in tenths. */
  readonly sessionTenths: number;
  /** Principals among whom the users are divided; those of two use the same request ids. */
  readonly principals: number;
  readonly notAfter: NotAfterPlan;
  /** An operator forces, disables and expels, and a guard reports. */
  readonly hasOperator: boolean;
  /** The operator disables a second and a third name before it enables the first again. */
  readonly hasManyRules: boolean;
  /** An administrator turns authentication on and changes it, and tenants present tokens. */
  readonly hasAccess: boolean;
  /** An operator adds, promotes and removes members; so many nodes wait to be added. */
  readonly spares: number;
  /** Nodes start at the last release's feature level, and upgrade at their next restart. */
  readonly upgrades: boolean;
  /** Users hold many locks each, so that much is overdue at once behind a gap. */
  readonly hasManyLocks: boolean;
}

/** How users name a moment after which a first arrival is void, and how late they ask again. */
export interface NotAfterPlan {
  /** Share of acquires with one, and how far ahead it is, ms. */
  readonly share: number;
  readonly aheadMs: readonly [number, number];
  /** Share of free-form ids that are asked again after so long, µs. */
  readonly lateShare: number;
  readonly lateUs: readonly [number, number];
}

/** Further ahead than results are retained: it alone decides how long an id is kept. */
const FAR_NOT_AFTER: NotAfterPlan = {
  share: 0.5,
  aheadMs: [1_050, 3_000],
  lateShare: 0.3,
  lateUs: [900_000, 2_400_000],
};
const NEAR_NOT_AFTER: NotAfterPlan = {
  share: 0.03,
  aheadMs: [1, 200],
  lateShare: 0,
  lateUs: [0, 0],
};
/** About as far ahead as a request takes, so that some arrive in that very millisecond. */
const CLOSE_NOT_AFTER: NotAfterPlan = { ...NEAR_NOT_AFTER, share: 0.5, aheadMs: [1, 60] };
const FAR_RETENTION_MS = 1_000;

const WILD_EVERY = 10;
const HUNT_EVERY = 4;
/** Not random, so that seeds without operators consume the same random numbers. */
const OPERATOR_EVERY = 3;
/** Some of those with an operator. */
export const MANY_RULES_EVERY = 15;
const TAILS_EVERY = 9;
/** Some of those in which members change as well. */
const MEMBER_TAILS_EVERY = 12;
export const MEMBERS_EVERY = 4;
/** Not drawn either. */
const FULL_DISKS_EVERY = 5;
/** Not drawn either. In these seeds a turn applies one step, so most entries pause. */
const PAUSES_EVERY = 7;
/** Not drawn either. In these seeds the tables shrink whenever they can, so rows move. */
const SHRINKS_EVERY = 5;
/** Not drawn either. A prime, so that these seeds meet every other kind. */
export const ACCESS_EVERY = 11;
/** Time for an administrator to set up principals, on top of the drawn length of a run. */
const ACCESS_SETUP_MS = 2_000;
const SPARES = 2;
const UPGRADE_EVERY = 4;
/** These seeds have a bound on the lock state that their load reaches. */
const FULL_MEMORY_EVERY = 31;

function pick<T>(world: World, of: readonly T[]): T {
  return of[world.prng.below(of.length)] as T;
}

/** Small bounds, so that limits and expiries are met in a short run. */
function drawSettings(world: World, isNotAfterFar: boolean): Settings {
  const resultRetentionMs = pick(world, [2_000, 60_000, 60_000]);
  return {
    ...defaultSettings(),
    leaseTtlMsLeast: 100,
    leaseTtlMsDefault: 500,
    sessionTtlMsLeast: 100,
    idleLocksMax: pick(world, [0, 2, 200_000]),
    expiriesPerEntryMax: pick(world, [1, 3, 1_000]),
    endedLeasesMax: pick(world, [16, 64, 4_096]),
    implicitLapseMs: pick(world, [1_000, 3_000, 10_000]),
    sessionWindow: pick(world, [4, 32, 1_024]),
    waitersPerLockMax: pick(world, [2, 100_000]),
    leasesPerPrincipalMax: pick(world, [6, 2_000_000]),
    sessionsPerPrincipalMax: pick(world, [8, 100_000]),
    resultRetentionMs: isNotAfterFar ? FAR_RETENTION_MS : resultRetentionMs,
    freeResultsMax: pick(world, [400, 1_000_000, 1_000_000]),
  };
}

type LogPlan = Pick<Plan, 'segmentBytesMax' | 'compaction'>;

function drawLog(world: World): LogPlan {
  return {
    segmentBytesMax: pick(world, [700, 4_000, 64 << 20]),
    compaction: {
      entries: pick(world, [12, 40, 100, 250, 1_000_000]),
      logBytes: pick(world, [5_000, 1 << 20]),
      tailEntries: pick(world, [1, 1, 4, 20]),
    },
  };
}

/** So short that a snapshot of the others reaches into what one leader had under way. */
function drawShortLog(world: World): LogPlan {
  const compaction = { entries: pick(world, [6, 8, 12]), logBytes: 1 << 20, tailEntries: 1 };
  return { segmentBytesMax: 700, compaction };
}

/** Draws the plan of `seed`. */
export function drawPlan(seed: number, world: World): Plan {
  const plan = drawMix(seed, world);
  const aim = (Object.keys(AIM_EVERY) as Aim[]).find((each) => seed % AIM_EVERY[each] === 0);
  return aim === undefined ? plan : { ...plan, ...needsOf(aim, plan), aim };
}

/** What a run must have to reach its aim. */
function needsOf(aim: Aim, { settings }: Plan): Partial<Plan> {
  switch (aim) {
    case 'damaged data':
      return {
        compaction: { entries: 20, logBytes: 1 << 20, tailEntries: 1 },
        chunkBytes: 2_000,
        chaosMs: 5_500,
        // Drawn faults would mostly interrupt the fetches.
        huntsLeaders: false,
        huntsSnapshots: false,
        faultGapUs: [1_000_000, 2_500_000],
      };
    case 'overdue leases':
      return {
        settings: { ...settings, expiriesPerEntryMax: 1, leasesPerPrincipalMax: 2_000_000 },
        sessionTenths: 10,
        hasManyLocks: true,
        hasOperator: true,
        ttlMs: [100, 180],
      };
    case 'stale reads':
      return { huntsLeaders: false };
    case 'reused ids':
      return {
        settings: { ...settings, sessionWindow: 1_024 },
        sessionTenths: 8,
        notAfter: CLOSE_NOT_AFTER,
      };
    case 'ordinary callers':
      return {
        settings: { ...settings, sessionWindow: 1_024, leasesPerPrincipalMax: 2_000_000 },
        sessionTenths: 10,
        hasManyLocks: true,
        notAfter: NEAR_NOT_AFTER,
      };
  }
}

function drawMix(seed: number, world: World): Plan {
  const huntsTails = seed % TAILS_EVERY === TAILS_EVERY - 1 || seed % MEMBER_TAILS_EVERY === 0;
  const areClocksWild = seed % WILD_EVERY === WILD_EVERY - 1;
  const hasAccess = seed % ACCESS_EVERY === 0;
  const isFar = world.chance(0.15);
  const isSlow = world.chance(0.2);
  const hasShortTtl = world.chance(0.25);
  const isNotAfterFar = world.chance(0.3);
  return {
    aim: null,
    settings: drawSettings(world, isNotAfterFar),
    areClocksWild,
    rates: areClocksWild ? [0.95, 1.05] : [0.99, 1.01],
    clockErrorsMs: clockErrorsOf(seed),
    loss: world.chance(0.5) ? world.prng.nextDouble() * 0.05 : 0,
    duplication: world.chance(0.5) ? world.prng.nextDouble() * 0.05 : 0,
    damage: world.chance(0.2) ? world.prng.nextDouble() * 0.01 : 0,
    delayUs: isFar ? [10_000, hasShortTtl ? 90_000 : 40_000] : [50, world.between(200, 5_000)],
    clientDelayUs: world.chance(0.7) ? [60, 60] : [60, world.between(200, 30_000)],
    fsyncUs: isSlow ? [2_000, 20_000] : [100, 500],
    ...(huntsTails ? drawShortLog(world) : drawLog(world)),
    chunkBytes: pick(world, [100, 400, 10_000]),
    shrinking: seed % SHRINKS_EVERY === 2 ? { everyMs: 50, spareRows: 0 } : undefined,
    applyStepsMax: seed % PAUSES_EVERY === 3 ? 1 : Number.POSITIVE_INFINITY,
    stateBytesMax: seed % FULL_MEMORY_EVERY === 0 ? 20_000 : undefined,
    huntsSnapshots: world.chance(0.5),
    workers: world.between(5, 10),
    chaosMs: world.between(2_000, 5_500) + (hasAccess ? ACCESS_SETUP_MS : 0),
    faultGapUs: [50_000, world.between(300_000, 2_500_000)],
    huntsLeaders: seed % HUNT_EVERY === HUNT_EVERY - 2,
    huntsTails,
    fillsDisks: seed % FULL_DISKS_EVERY === 0,
    ttlMs: hasShortTtl ? [100, 180] : [100, 1_500],
    waitMsMax: pick(world, [100, 2_000]),
    paceUs: [2_000, world.between(6_000, 30_000)],
    sessionTenths: world.prng.below(isNotAfterFar ? 5 : 11),
    principals: world.chance(0.5) && !hasAccess ? 2 : 1,
    notAfter: isNotAfterFar ? FAR_NOT_AFTER : NEAR_NOT_AFTER,
    hasOperator: seed % OPERATOR_EVERY === 0,
    hasManyRules: seed % MANY_RULES_EVERY === 0,
    hasAccess,
    spares: seed % MEMBERS_EVERY === 0 ? SPARES : 0,
    upgrades: seed % UPGRADE_EVERY === 1,
    hasManyLocks: world.chance(0.25),
  };
}
