/**
 * One round of `java`: the Java and TypeScript clients on Holdfast, and three other Java libraries
 * on their own servers. Only one service runs at a time.
 */
import { formatEndpoint } from '../../src/wire/client/transport.js';
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { LibraryLoad } from '../library/library-load.js';
import type { Load } from '../loads/load.js';
import type { Latency } from '../meters/latency.js';
import { SAMPLE_WARM_UP_MS, type Sample, sampleOf, sampleOutside } from '../meters/sample.js';
import { runLoad, runUnrecorded, say, sleep, type Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { Etcd } from '../peers/etcd.js';
import { LOOPBACK, type Peer } from '../peers/peer.js';
import { Redlock } from '../peers/redlock.js';
import { ZooKeeper } from '../peers/zookeeper.js';
import {
  inTurn,
  type Judged,
  type Measured,
  type OnNodes,
  plain,
  type Round,
} from '../profiles/run.js';
import { format } from '../reports/spread.js';
import { JavaWorker } from './java-worker.js';
import { JAVA_CASES, JAVA_SERVICES, type JavaCase, type JavaService } from './plan.js';
import {
  buildJavaWorkers,
  javaWorkerCommand,
  type Library,
  requireJavaPrograms,
} from './programs.js';

const [, MANY] = JAVA_CASES;
/** ZooKeeper's five servers compile at run time too. The others have only the worker's JVM. */
const WARM_UP_MS = { jvms: 25_000, worker: 12_000 };

interface Other {
  readonly service: JavaService;
  readonly library: Library;
  readonly peer: Peer;
  endpoint(): Promise<string>;
}

/** Each library talks to its service's leader, which is the fastest way. */
function others(): Other[] {
  const [zooKeeper, etcd] = [new ZooKeeper(), new Etcd()];
  const redisson = (service: JavaService, peer: Peer): Other => {
    return { service, library: 'Redisson', peer, endpoint: async () => peer.endpoints[0] ?? '' };
  };
  const etcdLeader = async (): Promise<string> => `${LOOPBACK}:${await etcd.leader()}`;
  return [
    { service: 'curator', library: 'Curator', peer: zooKeeper, endpoint: () => zooKeeper.leader() },
    { service: 'jetcd', library: 'Jetcd', peer: etcd, endpoint: etcdLeader },
    redisson('redisson', new Redlock(true)),
    redisson('redisson_volatile', new Redlock(false)),
  ];
}

class JavaRound {
  readonly samples: Record<string, Record<string, Sample>> = {};
  readonly checks: Check[] = [];
  readonly latencies = new Map<string, Latency>();

  constructor(
    private readonly seconds: number,
    private readonly round: Round,
  ) {}

  async onHoldfast(target: Target): Promise<Measured> {
    const endpoints = target.endpoints.map(formatEndpoint);
    const worker = new JavaWorker(javaWorkerCommand('Holdfast', endpoints));
    try {
      const warming = worker.load(MANY.callers, MANY.names);
      const meters = [await runUnrecorded(target, warming, WARM_UP_MS.jvms, 'new nodes')];
      let heaviest: Window | undefined;
      for (const each of inTurn(JAVA_CASES, this.round.index)) {
        const clients: JavaService[] =
          each.key === 'hot' ? ['holdfast'] : ['holdfast', 'typescript'];
        for (const service of inTurn(clients, this.round.index)) {
          const load =
            service === 'holdfast'
              ? worker.load(each.callers, each.names)
              : LibraryLoad.holdfast(target, each.callers, false, null);
          const title = titleOf(service, each);
          const window = await runLoad(target, load, this.seconds, title, SAMPLE_WARM_UP_MS);
          this.add(service, each, sampleOf(window), load);
          // That client's process counts only answers, and its requests are not repeated.
          if (service === 'typescript') load.meter.sent.set(load.meter.answered);
          meters.push(load.meter);
          if (each === MANY && service === 'holdfast') heaviest = window;
        }
      }
      const shape = { connections: 1, inflight: MANY.callers };
      return { ...plain(heaviest as Window), meters, shape, isRepeating: true };
    } finally {
      await worker.end();
    }
  }

  async onOther({ service, library, peer, endpoint }: Other): Promise<void> {
    const { seconds, round } = this;
    let worker: JavaWorker | undefined;
    try {
      await peer.start();
      worker = new JavaWorker(javaWorkerCommand(library, [await endpoint()]));
      const warming = worker.load(MANY.callers, MANY.names);
      await warming.open();
      const usualMs = service === 'curator' ? WARM_UP_MS.jvms : WARM_UP_MS.worker;
      await sleep(round.warmUps.begin(JAVA_SERVICES[service], usualMs));
      await warming.stop();
      for (const each of inTurn(JAVA_CASES, round.index)) {
        const load = worker.load(each.callers, each.names);
        const warmUpMs = round.warmUps.begin(titleOf(service, each), SAMPLE_WARM_UP_MS);
        const sampling = { inflight: each.callers, warmUpMs, seconds };
        this.add(service, each, await sampleOutside(load, sampling), load);
      }
    } finally {
      await worker?.end();
      await peer.stop();
    }
  }

  private add(service: JavaService, each: JavaCase, sample: Sample, { meter }: Load): void {
    const name = titleOf(service, each);
    this.samples[service] = { ...this.samples[service], [each.key]: sample };
    this.latencies.set(name, meter.total());
    const detail = `${meter.operations} answers, ${meter.errors} errors`;
    this.checks.push({ name, isKept: meter.operations > 0 && meter.errors === 0, detail });
    say(`${name}: ${format(sample.ops_per_second)} ops/s, ${sample.client_cpu_us_per_op} µs each`);
  }
}

function titleOf(service: JavaService, { title }: JavaCase): string {
  return `${JAVA_SERVICES[service]}, ${title}`;
}

export async function javaRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const versions = requireJavaPrograms();
  if (round.index === 0) await buildJavaWorkers();
  const state = new JavaRound(options.durationS, round);
  const onOthers = async (): Promise<void> => {
    for (const other of inTurn(others(), round.index)) await state.onOther(other);
  };
  if (round.index % 2 === 1) await onOthers();
  const judged = await measure((target) => state.onHoldfast(target));
  if (round.index % 2 === 0) await onOthers();
  const { samples, checks, latencies } = state;
  return {
    ...judged,
    run: { ...judged.run, extra: { java: samples, versions }, checks, latencies },
  };
}
