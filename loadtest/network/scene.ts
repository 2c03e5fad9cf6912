/**
 * Runs one scene: starts new workers on a healthy cluster, injects the fault, and ends it again.
 * No client brings a connection or a back-off from an earlier scene.
 */
import { randomUUID } from 'node:crypto';
import { say, sleep } from '../meters/window.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';
import { ARRANGEMENT_OF, type Arrangement } from './arrangements.js';
import type { Network } from './network.js';
import {
  type ArrangementName,
  CLIENT_HOSTS,
  faultOf,
  isEtcd,
  LEASE_TTLS_S,
  OUTAGES,
  SERVERS,
} from './plan.js';
import type { Leadership, Service } from './services.js';
import type { Figures } from './timeline.js';
import { type Commands, Worker } from './workers.js';

const POLL_MS = 100;
const START_MS_MAX = 60_000;
const STARTS_MAX = 5;
/** A second gap can follow the first, for example when a client tries the old leader again. */
const OUTAGE_MS_MIN = 4_000;
/** A client uses the leader when it has sent it this share of its bytes for RETURN_WINDOW_MS. */
const RETURN_SHARE = 0.9;
const RETURN_WINDOW_MS = 500;
/** Long enough for an election. */
const FREEZE_MS = 1_500;

export interface Setup {
  readonly network: Network;
  readonly service: Service;
  readonly commands: Commands;
  /** For how long the workers run before the fault. */
  readonly warmUpMs: number;
  /** The limit of the fault, and of the wait for the clients' return to the leader. */
  readonly durationMs: number;
}

class SceneRun {
  private readonly workers: Worker[];
  /** Only Holdfast's clients prefer the leader, and only their workers have idle clients. */
  private readonly own: Worker[];
  readonly figures = new Map<string, Figures>();

  constructor(
    private readonly setup: Setup,
    private readonly scene: string,
    private readonly leader: Leadership,
    private readonly fault: ReturnType<typeof faultOf>,
    private readonly arrangement: Arrangement,
  ) {
    const { network, service, commands } = setup;
    this.workers = [...commands].map(([client, command], at) => {
      const host = CLIENT_HOSTS[at] as number;
      const endpoints = arrangement.endpoints(fault.order, client);
      const job = [endpoints.join(), `load/${randomUUID()}`, LEASE_TTLS_S.join()];
      const words = [...network.namespaces.prefix(host), ...command, ...job];
      return new Worker(client, host, words, service.environment);
    });
    this.own = this.workers.filter(({ client }) => !isEtcd(client));
  }

  private get victimId(): number {
    return this.fault.gate ?? this.leader.nodeId;
  }

  /** False if an election or a failure came before the fault, and would be blamed on it. */
  async run(): Promise<boolean> {
    const { service } = this.setup;
    const { signal } = this.fault;
    const endsNode = signal === 'SIGKILL' || signal === 'SIGTERM';
    const lasting = SERVERS.filter((nodeId) => !endsNode || nodeId !== this.victimId);
    const count = async () => (await service.counts?.(lasting)) ?? { batches: 0, sequences: 0 };
    try {
      if (!(await this.startsWell())) return false;
      const before = await count();
      await this.arrangement.onReady(this.workers, this.leader.nodeId);
      await this.measureFault();
      await this.endFault();
      if (this.arrangement.isDirect) await this.measureReturn();
      const after = await count();
      const [batches, sequences] = [
        after.batches - before.batches,
        after.sequences - before.sequences,
      ];
      const elections = (await service.leader()).term - this.leader.term;
      for (const worker of this.workers) {
        if (worker.failure !== null) throw new UsageError(worker.failure, EXIT_UNAVAILABLE);
        this.add(worker, { ...worker.timeline.failures(), elections });
        if (worker.client === 'go')
          this.add(worker, { batches, ...(sequences > 0 && { sequences }) });
      }
    } finally {
      for (const { client, timeline } of this.workers) {
        if (timeline.errors.length > 0) say(`${client}: ${timeline.errors[0]}`);
      }
      await Promise.all(this.workers.map((worker) => worker.stop()));
    }
    if (endsNode) await service.restart(this.victimId);
    return true;
  }

  private async startsWell(): Promise<boolean> {
    const { service, warmUpMs } = this.setup;
    await this.until(START_MS_MAX, ({ timeline, failure }) => timeline.isReady || failure !== null);
    await sleep(warmUpMs);
    const { term } = await service.leader();
    for (const { failure } of this.workers) if (failure !== null) say(failure);
    const isSound = ({ timeline, failure }: Worker): boolean =>
      failure === null && timeline.isReady && timeline.isUndisturbed;
    const causes = this.workers.filter((each) => !isSound(each)).map((e) => `${e.client} failed`);
    if (term !== this.leader.term) causes.push('a leader was elected');
    if (causes.length > 0) say(`${this.scene} starts again: ${causes.join(', ')} before the fault`);
    return causes.length === 0;
  }

  private async measureFault(): Promise<void> {
    const { network, durationMs } = this.setup;
    const { nodeId } = this.leader;
    const isOutage = this.scene in OUTAGES;
    const connections = (to?: number): Promise<string[][]> =>
      Promise.all(this.own.map(({ host }) => network.connections(host, to)));
    const [openBefore, allBefore] = [await connections(nodeId), await connections()];
    const trafficBefore = await network.traffic();
    await this.beginFault();
    const fromMs = performance.now();
    if (isOutage) for (const worker of this.workers) worker.wake();
    await this.until(durationMs, ({ timeline }) => {
      const nowMs = performance.now();
      return isOutage && nowMs - fromMs >= OUTAGE_MS_MIN && timeline.hasRecovered(fromMs, nowMs);
    });
    const toMs = performance.now();
    for (const worker of this.workers) {
      this.add(worker, { ...worker.timeline.busyFigures(fromMs, toMs), fault_ms: toMs - fromMs });
    }
    if (isOutage) {
      for (const worker of this.own) this.add(worker, worker.timeline.idleFigures(fromMs, toMs));
      return;
    }
    const traffic = (await network.traffic()).since(trafficBefore);
    const [openAfter, allAfter] = [await connections(nodeId), await connections()];
    const followers = SERVERS.filter((each) => each !== nodeId);
    for (const [at, worker] of this.own.entries()) {
      this.add(worker, {
        closed: openBefore[at]?.filter((each) => !openAfter[at]?.includes(each)).length ?? 0,
        connections_added: (allAfter[at]?.length ?? 0) - (allBefore[at]?.length ?? 0),
        dials: traffic.dials(worker.host, followers),
        leader_percent: 100 * traffic.share(worker.host, nodeId),
      });
    }
  }

  private async beginFault(): Promise<void> {
    const { network, service } = this.setup;
    const { links, signal, flushDelayMs, elections = 0 } = this.fault;
    if (links !== undefined) await network.set(links);
    if (signal !== undefined) process.kill(service.pid(this.victimId), signal);
    if (flushDelayMs !== undefined) service.disk?.delay(flushDelayMs);
    for (let count = 0; count < elections; count += 1) {
      const pid = service.pid((await service.leader()).nodeId);
      process.kill(pid, 'SIGSTOP');
      await sleep(FREEZE_MS);
      process.kill(pid, 'SIGCONT');
      await service.settle();
    }
  }

  private async endFault(): Promise<void> {
    const { network, service } = this.setup;
    await network.heal();
    service.disk?.pass();
    if (this.fault.signal === 'SIGSTOP') process.kill(service.pid(this.victimId), 'SIGCONT');
  }

  private async measureReturn(): Promise<void> {
    const { network, service, durationMs } = this.setup;
    const fromMs = performance.now();
    const returns = new Map<Worker, number>();
    let afterMs = 0;
    while (afterMs < durationMs && returns.size < this.own.length) {
      const before = await network.traffic();
      await sleep(RETURN_WINDOW_MS);
      const traffic = (await network.traffic()).since(before);
      const { nodeId } = await service.leader();
      for (const worker of this.own.filter((each) => !returns.has(each))) {
        const { locks } = worker.timeline.busyFigures(fromMs + afterMs, performance.now());
        const isBack = locks !== 0 && traffic.share(worker.host, nodeId) >= RETURN_SHARE;
        if (isBack) returns.set(worker, afterMs);
      }
      afterMs = performance.now() - fromMs;
    }
    for (const worker of this.own) {
      const gapMs = worker.timeline.gapMs(fromMs, fromMs + afterMs);
      this.add(worker, { return_ms: returns.get(worker) ?? Infinity, return_gap_ms: gapMs });
    }
  }

  private async until(limitMs: number, isDone: (worker: Worker) => boolean): Promise<void> {
    const endMs = performance.now() + limitMs;
    while (performance.now() < endMs && !this.workers.every(isDone)) {
      await sleep(POLL_MS);
    }
  }

  private add({ client }: Worker, figures: Figures): void {
    this.figures.set(client, { ...this.figures.get(client), ...figures });
  }
}

/** Resolves with the figures of each client, once the cluster is healthy again. */
export async function runScene(
  setup: Setup,
  scene: string,
  arranged: ArrangementName,
): Promise<Map<string, Figures>> {
  for (let start = 0; start < STARTS_MAX; start += 1) {
    const leader = await setup.service.leader();
    const fault = faultOf(scene, leader.nodeId);
    const arrangement = new ARRANGEMENT_OF[arranged](setup.network, setup.service, fault.gate);
    await arrangement.begin();
    const run = new SceneRun(setup, scene, leader, fault, arrangement);
    const isMeasured = await run.run().finally(() => arrangement.end());
    await setup.service.settle();
    if (isMeasured) return run.figures;
  }
  const message = `${scene}: no start was free of elections and failures; use a quieter machine`;
  throw new UsageError(message, EXIT_UNAVAILABLE);
}
