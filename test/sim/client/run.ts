/**
 * One seed of the client simulation: a workload under faults, then a healed cluster on which every
 * client must make progress and give back what nobody holds, then the close of every client.
 */
import { crc32 } from 'node:zlib';
import { connectWith } from '../../../src/client/connect.js';
import * as fencing from '../../../src/guards/fence.js';
import { checkEventStream } from '../checkers/event-stream.js';
import { checkExclusion } from '../checkers/exclusion.js';
import { checkModel } from '../checkers/model.js';
import { checkPrimitives } from '../checkers/primitives.js';
import type { Verdict } from '../checkers/verdict.js';
import { History } from '../history.js';
import type { SeedResult } from '../sweep.js';
import { traceOf } from '../trace.js';
import { forbidWallClock } from '../wall-clock.js';
import { AMPLE_MS } from './caller.js';
import { checkCallDeadlines, checkIndependence, checkProgress } from './checkers/calls.js';
import { checkDeadlocks } from './checkers/deadlocks.js';
import {
  checkHeldIsAlive,
  checkOneHolder,
  checkOrphans,
  checkSafeDeadlines,
  isOrphan,
} from './checkers/leases.js';
import { checkLeftovers } from './checkers/leftovers.js';
import { checkPromises } from './checkers/promises.js';
import { checkStreams } from './checkers/streams.js';
import { checkKeptLeases, checkLockDelays, checkRenewals } from './checkers/tenures.js';
import { checkGuardedUpdates } from './checkers/updates.js';
import { CROWD_KILL_US, checkCrowd } from './crowd.js';
import { ClientFaults, type Programs } from './faults.js';
import type { LeaseCensus } from './history.js';
import { runLoneReader } from './lone-reader.js';
import { drawClientPlan, drawPrimitivesPlan, ORDERED_PREFIX, pick } from './plan.js';
import { type Connect, Program } from './program.js';
import { queueStatesOf } from './queue-states.js';
import type { GuardRule } from './resource.js';
import { Scene } from './scene.js';

const US_PER_MS = 1_000;
const ELECTION_MS_MAX = 5_000;
const FAULTS_END_MS_MAX = 10_000;
/** Longer than the longest action of the workload when every call of it takes its full time. */
const WORKLOAD_END_MS_MAX = 90_000;
/** A stream may stay 15 s at a node without a leader, and a background release may wait 12 s. */
const RECOVERY_MS_MAX = 40_000;
const CLOSE_MS_MAX = 5_000;
/** Renewals are at most 1 s apart, and each checks 16 leases of the up to 30 of a burst. */
const FORCED_US_MAX = 2_500_000;
const CENSUS_EVERY_MS = 250;
/** More than a healthy cluster needs to commit a request. */
const COMMIT_MS_MAX = 20;

/** The code under test that runs outside the nodes. */
export interface Library {
  readonly connect: Connect;
  readonly rule: GuardRule;
}

export const SHIPPED: Library = { connect: connectWith, rule: fencing };

/** Runs one seed. Only one may run in a process at a time. */
export async function runClientSeed(
  seed: number,
  library = SHIPPED,
  drawPlan = drawClientPlan,
): Promise<SeedResult> {
  const allowWallClock = forbidWallClock();
  const run = new ClientRun(seed, library, drawPlan);
  const onError = (error: unknown): void => run.noteDeath(error);
  process.on('unhandledRejection', onError).on('uncaughtException', onError);
  try {
    await run.run().catch(onError);
    return run.judge();
  } finally {
    process.off('unhandledRejection', onError).off('uncaughtException', onError);
    allowWallClock();
  }
}

export function runPrimitivesSeed(seed: number, library = SHIPPED): Promise<SeedResult> {
  return runClientSeed(seed, library, drawPrimitivesPlan);
}

class ClientRun implements Programs {
  live: Program[] = [];
  private readonly all: Program[] = [];
  private readonly scene: Scene;
  private readonly faults: ClientFaults;
  private readonly problems: string[] = [];
  private crowdKilledUs: number | undefined;

  constructor(
    private readonly seed: number,
    private readonly library: Library,
    drawPlan: typeof drawClientPlan,
  ) {
    this.scene = new Scene(seed, drawPlan, library.rule);
    this.faults = new ClientFaults(this.scene, this);
  }

  noteDeath(error: unknown): void {
    this.problems.push(`died: ${error instanceof Error ? (error.stack ?? '') : String(error)}`);
  }

  kill(program: Program): void {
    const inherited = new Map(program.caller?.ownRequests);
    program.kill();
    this.replace(program, inherited);
  }

  async run(): Promise<void> {
    const { scene, faults } = this;
    const { plan, cluster } = scene;
    const isServing = (): boolean => cluster.serving() !== undefined;
    await scene.run(ELECTION_MS_MAX, isServing);
    for (let count = 0; count < plan.processes; count += 1) this.startProgram(false);
    if (plan.hasPoller) this.startProgram(true);
    if (plan.hasFaults) faults.start();
    if (plan.hasCrowd) scene.world.after(CROWD_KILL_US, () => this.killCrowd());
    await (this.isUndisturbed ? this.runWithCensuses(plan.workloadMs) : scene.run(plan.workloadMs));
    scene.endWorkload();
    if (!(await scene.run(FAULTS_END_MS_MAX, () => faults.areOver && isServing()))) {
      this.problems.push('liveness: a healed cluster has no leader');
    }
    scene.note('HEALED');
    const areIdle = (): boolean => this.all.every(({ isIdle }) => isIdle);
    await scene.run(WORKLOAD_END_MS_MAX, areIdle);
    for (const program of this.live) program.probe();
    await scene.run(RECOVERY_MS_MAX, areIdle);
    scene.history.probes.push(...this.live.flatMap((program) => program.probeResults()));
    await this.takeCensus(RECOVERY_MS_MAX);
    await this.close(this.live);
    await this.takeCensus(AMPLE_MS);
    if (!plan.hasPoller) return;
    const reader = new Program(scene, this.library.connect, true);
    this.all.push(reader);
    await runLoneReader(scene, reader);
    await this.close([reader]);
  }

  judge(): SeedResult {
    const { world, cluster, history, notes } = this.scene;
    const { ledger, network } = cluster;
    cluster.close();
    for (const { calls } of this.all) calls.finish();
    const primitives = this.scene.plan.hasPrimitives ? checkPrimitives(ledger.entries) : null;
    const verdicts = [
      ...this.verdicts(),
      ...(primitives === null
        ? [checkExclusion(ledger.entries.flatMap(({ events }) => events))]
        : [primitives.verdict, ...this.primitiveVerdicts()]),
    ];
    const problems = [...this.problems, ...ledger.problems, ...network.problems];
    problems.push(...cluster.problems, ...verdicts.flatMap((verdict) => verdict.problems));
    const crc = notes.reduce((sum, { text }) => crc32(text, sum), 0);
    return {
      seed: this.seed,
      problems,
      operations: history.calls.length,
      faults: [...this.faults.counts.values()].reduce((sum, count) => sum + count, 0),
      faultCounts: this.faults.counts,
      seen: new Map([
        ...verdicts.map(({ checker, seen }): [string, number] => [checker, seen]),
        ...(primitives?.counts ?? []),
        ['fast path', ledger.inRuns],
        ['relays', this.scene.conditions.relays],
      ]),
      snapshots: cluster.counts,
      digest: `${world.events} events ${world.digest} ${crc} ${ledger.entries.at(-1)?.digest}`,
      trace: () => traceOf(notes, ledger.entries, new History()),
    };
  }

  private async close(programs: readonly Program[]): Promise<void> {
    for (const program of programs) program.close(2 * AMPLE_MS, true);
    await this.scene.run(CLOSE_MS_MAX, () =>
      this.all.every(({ isClosed, calls }) => isClosed && calls.openCalls === 0),
    );
  }

  private killCrowd(): void {
    const first = this.live.find(({ process }) => process.id === 1);
    if (first === undefined) return;
    this.crowdKilledUs = this.scene.world.nowUs;
    this.kill(first);
  }

  /** Nothing delays what a client does in the background. */
  private get isUndisturbed(): boolean {
    const { hasFaults, hasLargeBurst, slowLinkUs } = this.scene.plan;
    return !hasFaults && !hasLargeBurst && slowLinkUs === 0;
  }

  private verdicts(): Verdict[] {
    const { cluster, history, leases, plan } = this.scene;
    const events = cluster.ledger.entries.flatMap((entry) => entry.events);
    const forcedUsMax = this.isUndisturbed ? FORCED_US_MAX : Number.POSITIVE_INFINITY;
    return [
      checkOneHolder(history.samples, leases.byToken),
      checkHeldIsAlive(history.samples, leases.byToken, forcedUsMax),
      checkSafeDeadlines(history.forecasts),
      checkOrphans(history.censuses, leases.byToken),
      checkCrowd(this.crowdKilledUs, leases.byToken),
      checkCallDeadlines(history.calls),
      checkIndependence(history.calls, plan.hasFaults),
      checkProgress(history.probes),
      checkStreams(history.streams, events),
      checkLeftovers(history.leftovers),
      checkEventStream(events),
      checkPromises(history.resolutions, leases.byToken),
    ];
  }

  private primitiveVerdicts(): Verdict[] {
    const { cluster, history, leases, plan } = this.scene;
    const { entries } = cluster.ledger;
    const roundTripMs = Math.ceil((2 * (plan.delayUs[1] + plan.slowLinkUs)) / US_PER_MS);
    const answerMsMax = plan.hasFaults ? Number.POSITIVE_INFINITY : roundTripMs + COMMIT_MS_MAX;
    // Under faults, a lock that was given back can stay taken while its caller waits again.
    const calm = plan.hasFaults ? [] : entries;
    const queues = queueStatesOf(calm, ORDERED_PREFIX, (revision) => leases.tagOf(revision));
    return [
      checkModel(entries, cluster.settings),
      checkGuardedUpdates(history.accesses),
      checkRenewals(history.tenures, leases.byToken, answerMsMax),
      checkLockDelays(history.tenures, leases.byToken),
      checkKeptLeases(history.tenures, leases.byToken),
      checkDeadlocks(queues),
    ];
  }

  /** Starts a process, which may close its client at any moment and is then replaced. */
  private startProgram(isPoller: boolean, inherited?: ReadonlyMap<string, string>): void {
    const { scene } = this;
    const { world, plan } = scene;
    const program = new Program(scene, this.library.connect, isPoller, inherited);
    this.all.push(program);
    this.live.push(program);
    if (!world.chance(0.3)) return;
    world.after(world.between(0, plan.workloadMs * US_PER_MS), () => {
      if (!scene.isWorkloadOn || !this.live.includes(program)) return;
      program.close(
        pick(world, [1, 20, 2 * AMPLE_MS, 2 * AMPLE_MS]),
        !plan.hasFaults && plan.slowLinkUs === 0,
      );
      this.replace(program);
    });
  }

  private replace(program: Program, inherited?: ReadonlyMap<string, string>): void {
    this.live = this.live.filter((each) => each !== program);
    this.startProgram(program.isPoller, inherited);
  }

  /** Lets `forMs` pass, in which no lease may be without a caller from one census to the next. */
  private async runWithCensuses(forMs: number): Promise<void> {
    let before = this.census();
    for (let passedMs = 0; passedMs < forMs; passedMs += CENSUS_EVERY_MS) {
      await this.scene.run(CENSUS_EVERY_MS);
      const census = this.census();
      const held = new Set([...before.held, ...census.held]);
      this.scene.history.censuses.push({ ...census, fromUs: before.atUs, held });
      before = census;
    }
  }

  /** Records the first census without an orphan, or the one after `withinMs`. */
  private async takeCensus(withinMs: number): Promise<void> {
    const { scene } = this;
    let census = this.census();
    for (let waitedMs = 0; waitedMs < withinMs; waitedMs += CENSUS_EVERY_MS) {
      if (![...scene.leases.alive].some((lease) => isOrphan(lease, census))) break;
      await scene.run(CENSUS_EVERY_MS);
      census = this.census();
    }
    scene.history.censuses.push(census);
  }

  private census(): LeaseCensus {
    const { world, sampler, leases } = this.scene;
    const held = sampler.believedTokens();
    // A close keeps a lease until its work returns, or the program releases it.
    for (const { token, wasClosed, workEndedUs, isReleased } of this.scene.history.tenures) {
      const isInUse = workEndedUs === undefined ? !isReleased : workEndedUs > world.nowUs;
      if (wasClosed === true && isInUse) held.add(token);
    }
    // After an upgrade a lease has two tokens.
    for (const token of held) held.add(leases.byToken.get(token)?.token ?? token);
    for (const { tag, token } of leases.alive) {
      if (this.live.some(({ caller }) => caller?.pendingTags.has(tag))) held.add(token);
    }
    return { fromUs: world.nowUs, atUs: world.nowUs, held, leftToExpire: this.leftToExpire() };
  }

  /** The tags of acquires whose leases nobody can be expected to release. */
  private leftToExpire(): Set<string> {
    const gone = this.all.filter(({ leavesLeasesToExpire }) => leavesLeasesToExpire);
    return new Set([
      ...gone.flatMap(({ caller }) => caller?.tags ?? []),
      ...this.scene.abandonedTags,
    ]);
  }
}
