/**
 * One simulator run: clients under faults, then a healed cluster that must serve, also at a slow
 * site. A run is determined by its seed, so nothing may use the wall clock or unseeded
 * randomness.
 */
import { injectAimed } from './aimed-faults.js';
import { checkRun, type FinishedRun } from './checkers/check-run.js';
import type { Verdict } from './checkers/verdict.js';
import { Faults } from './faults.js';
import { History } from './history.js';
import { drawPlan, type Plan } from './plan.js';
import { SimAccessOperator } from './sim-access-operator.js';
import { SimCluster } from './sim-cluster.js';
import { SimMemberOperator } from './sim-member-operator.js';
import { SimOperator } from './sim-operator.js';
import { AccessHistory } from './sim-security.js';
import { Keyring, SimTenant } from './sim-tenant.js';
import { SimWorker } from './sim-worker.js';
import { checkSite, SITES } from './slow-site.js';
import { type TraceNote, traceOf } from './trace.js';
import { withoutWallClock } from './wall-clock.js';
import { World } from './world.js';

const US_PER_MS = 1_000;
const SECOND_US = 1_000_000;
const SERVES_US_MAX = 5 * SECOND_US;
const ANSWERS_US_MAX = 20 * SECOND_US;
/** Far more events than a seed needs; reaching this means a livelock. */
const EVENTS_MAX = 2_000_000;
const AGREES_US_MAX = 5 * SECOND_US;
const TENANT_CALLERS = 4;
/** A prime, so that each slow site meets every other kind of seed. */
const SITES_EVERY = 13;

export interface ChaosResult {
  readonly seed: number;
  /** The first word of each is the checker that found it. */
  readonly problems: readonly string[];
  readonly operations: number;
  readonly answers: number;
  readonly entries: number;
  readonly events: number;
  readonly faults: number;
  readonly faultCounts: ReadonlyMap<string, number>;
  /** What each checker looked at. */
  readonly seen: ReadonlyMap<string, number>;
  /** What became of snapshots, by what a cluster counts. */
  readonly snapshots: Readonly<SimCluster['counts']>;
  /** Over every event of the run and the state at the end: equal for two runs of one seed. */
  readonly digest: string;
  /** What the checkers were given. */
  readonly run: FinishedRun;
  /** The full trace, made when it is asked for. */
  trace(): string[];
}

/** Runs one seed. The same seed on the same code gives the same result. */
export function runChaos(seed: number): ChaosResult {
  return withoutWallClock(() => new ChaosRun(seed).run());
}

class ChaosRun {
  private readonly world: World;
  private readonly plan: Plan;
  private readonly cluster: SimCluster;
  private readonly history = new History();
  private readonly faults: Faults;
  private readonly workers: Pick<SimWorker, 'start' | 'stop' | 'isIdle'>[] = [];
  private readonly access: AccessHistory | undefined;
  private readonly members: SimMemberOperator;
  private readonly notes: TraceNote[] = [];
  private readonly problems: string[] = [];

  constructor(private readonly seed: number) {
    this.world = new World(seed);
    this.world.eventsMax = EVENTS_MAX;
    this.plan = drawPlan(seed, this.world);
    this.cluster = new SimCluster(this.world, this.plan);
    this.cluster.onNote = (text) => this.notes.push({ atUs: this.world.nowUs, text });
    for (const node of this.cluster.nodes) node.clockRate = this.drawRate();
    this.faults = new Faults(this.world, this.cluster, this.plan);
    for (let id = 1; id <= this.plan.workers; id += 1) this.addWorker(id);
    this.addOperator(this.plan.workers + 1);
    this.members = new SimMemberOperator(this.cluster, this.plan.workers + 2, this.plan);
    if (this.plan.spares > 0) this.workers.push(this.members);
    if (this.plan.hasAccess) this.access = this.addTenants(this.plan.workers + 3);
  }

  run(): ChaosResult {
    let healedUs = 0;
    try {
      healedUs = this.live();
    } catch (error) {
      // An assertion of the product, or a crash of it, is a finding like any other.
      this.problems.push(`died: ${error instanceof Error ? (error.stack ?? '') : String(error)}`);
    }
    this.cluster.close();
    return this.judge(healedUs);
  }

  /** Both phases. Returns when the cluster was healed, µs. */
  private live(): number {
    const { world, cluster, faults, workers } = this;
    for (const worker of workers) worker.start();
    faults.start();
    if (this.plan.aim !== null) injectAimed(faults, this.plan.aim);
    world.run(this.plan.chaosMs * US_PER_MS, () => this.isBroken);
    faults.stop();
    const healedUs = world.nowUs;
    if (this.isBroken) return healedUs;
    const isServing = (): boolean => cluster.serving() !== undefined;
    if (!this.runUntil(SERVES_US_MAX, isServing)) {
      this.problems.push('liveness: a healed cluster has no leader after 5 s');
      return healedUs;
    }
    const servedUs = world.nowUs;
    for (const worker of workers) worker.stop();
    const isQuiet = (): boolean => workers.every((worker) => worker.isIdle);
    if (!this.runUntil(ANSWERS_US_MAX, isQuiet)) {
      this.problems.push('liveness: a request is not answered 20 s after healing');
    }
    this.runUntil(SECOND_US / 2, () => false);
    if (!this.runUntil(AGREES_US_MAX, () => this.isAgreed())) {
      this.problems.push('liveness: nodes do not agree on an index 5 s after the last request');
    }
    const isSound = this.problems.length === 0 && !this.isBroken;
    const site = isSound ? SITES[this.seed % SITES_EVERY] : undefined;
    if (site !== undefined) this.problems.push(...checkSite(cluster, site));
    return servedUs;
  }

  /** False if `usMax` passed first. A violation also ends the wait, and is reported instead. */
  private runUntil(usMax: number, isDone: () => boolean): boolean {
    return this.world.run(this.world.nowUs + usMax, () => this.isBroken || isDone());
  }

  /** A violation was already found, and continuing would only obscure it. */
  private get isBroken(): boolean {
    const { ledger, network, problems } = this.cluster;
    const found = ledger.problems.length + network.problems.length + problems.length;
    return found + this.faults.problems.length > 0;
  }

  /** Every node with a sound disk has applied the same entries. */
  private isAgreed(): boolean {
    const indices = new Set<number>();
    for (const { replica, parts } of this.cluster.sound) {
      if (replica === null || parts === null) return false;
      indices.add(parts.appliedIndex);
    }
    return indices.size === 1;
  }

  private judge(healedUs: number): ChaosResult {
    const { world, cluster, history, faults, plan, problems } = this;
    const { ledger, network } = cluster;
    problems.push(...ledger.problems, ...network.problems);
    problems.push(...cluster.problems, ...faults.problems, ...this.members.problems);
    const areClocksSound = !plan.areClocksWild;
    const { settings } = plan;
    const { stalls } = faults;
    const run = {
      ledger,
      history,
      access: this.access,
      settings,
      stalls,
      healedUs,
      areClocksSound,
      clockErrorsMs: plan.clockErrorsMs,
    };
    const verdicts: Verdict[] = checkRun(run);
    for (const verdict of verdicts) problems.push(...verdict.problems);
    const { entries } = ledger;
    const last = entries.at(-1);
    return {
      seed: this.seed,
      problems,
      operations: history.operations.length,
      answers: history.operations.reduce((sum, { answers }) => sum + answers.length, 0),
      entries: entries.length,
      events: world.events,
      faults: faults.count,
      faultCounts: faults.counts,
      seen: new Map([
        ...verdicts.map(({ checker, seen }): [string, number] => [checker, seen]),
        ['snapshots', ledger.snapshots],
        ['fast path', ledger.inRuns],
        ['members', this.members.changes],
      ]),
      snapshots: cluster.counts,
      digest: `${world.events} events ${world.digest} ${last?.digest}`,
      run,
      trace: () => traceOf(this.notes, entries, history),
    };
  }

  private addWorker(id: number): void {
    const { world, plan, cluster, history } = this;
    const worker = new SimWorker(cluster, history, id, {
      locks: plan.hasManyLocks ? world.between(12, 40) : world.between(1, 6),
      ttlMs: world.between(...plan.ttlMs),
      renewedTtlMs: plan.ttlMs,
      waitMsMax: plan.waitMsMax,
      paceUs: plan.paceUs,
      usesSessions: world.prng.below(10) < plan.sessionTenths,
      aim: plan.aim,
      clockRate: this.drawRate(),
      delayUs: plan.clientDelayUs,
      notAfter: plan.notAfter,
      principal: 1 + (id % plan.principals),
      idPrefix: `w${Math.ceil(id / plan.principals)}`,
    });
    this.workers.push(worker);
  }

  private addOperator(id: number): void {
    const { plan, cluster, history } = this;
    if (plan.hasOperator) this.workers.push(new SimOperator(cluster, history, id, plan));
  }

  private addTenants(firstId: number): AccessHistory {
    const { plan, cluster, workers } = this;
    const [access, keyring] = [new AccessHistory(), new Keyring()];
    for (let at = 0; at < TENANT_CALLERS; at += 1) {
      workers.push(new SimTenant(cluster, access, keyring, firstId + at, plan));
    }
    workers.push(new SimAccessOperator(cluster, access, keyring, firstId + TENANT_CALLERS, plan));
    return access;
  }

  private drawRate(): number {
    const [least, most] = this.plan.rates;
    return least + this.world.prng.nextDouble() * (most - least);
  }
}
