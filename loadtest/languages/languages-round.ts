/**
 * One round of `languages`: the Python and Go clients on Holdfast, each language's etcd library on
 * etcd, and redis-py on Valkey. Only one service runs at a time.
 */
import type { Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { LEASE_TTL_MS } from '../loads/load.js';
import type { Latency } from '../meters/latency.js';
import type { Meter } from '../meters/meter.js';
import { type Sample, sampleOf, sampleOutside } from '../meters/sample.js';
import { runLoad, runUnrecorded, say, sleep, WARM_UP_MS, type Window } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { Etcd } from '../peers/etcd.js';
import { LOOPBACK } from '../peers/peer.js';
import { Redlock } from '../peers/redlock.js';
import {
  inTurn,
  type Judged,
  type Measured,
  type OnNodes,
  plain,
  type Round,
} from '../profiles/run.js';
import { format } from '../reports/spread.js';
import { CASES, HELD_LEASES, LANGUAGES, type Language, SERVICES, type Service } from './plan.js';
import {
  buildGoWorker,
  installRedisPy,
  redisPyVersions,
  requirePrograms,
  workerCommand,
} from './programs.js';
import { HELD_TTL_S, type Requests, readRequests, requestsPerInterval } from './renewals.js';
import { WorkerLoad } from './worker-load.js';

type Case = (typeof CASES)[number];

/** Go with many callers warms each service up, and fills the report's own fields. */
const HEAVIEST = CASES.at(-1) as Case;
/** Neither language compiles at run time, so a worker only has to open its connections. */
const WORKER_WARM_UP_MS = 1_000;
/** python-etcd3 leaves a lease behind for each lock. Their expiry would slow later samples. */
const ETCD_TTL_S = 3_600;
const HOLDING_CALLERS = 20;

function titleOf(service: Service, each: Case): string {
  return `${each.title}, ${SERVICES[service]}`;
}

function cycling(service: Service, each: Case, endpoints: readonly string[]): WorkerLoad {
  const command = workerCommand(each.language, service);
  const title = titleOf(service, each);
  const ttlS = service === 'etcd' ? ETCD_TTL_S : LEASE_TTL_MS / 1_000;
  return new WorkerLoad({ title, command, endpoints, callers: each.callers, ttlS });
}

class LanguagesRound {
  readonly samples: Record<string, Record<string, unknown>> = {};
  readonly holding: Record<string, Requests> = {};
  readonly checks: Check[] = [];
  readonly latencies = new Map<string, Latency>();

  constructor(
    private readonly seconds: number,
    private readonly round: Round,
  ) {}

  async onHoldfast(target: Target): Promise<Measured> {
    const urls = await target.urls();
    const warming = cycling('holdfast', HEAVIEST, urls);
    const meters = [await runUnrecorded(target, warming, WARM_UP_MS, 'new nodes')];
    const windows = new Map<Case, Window>();
    for (const each of inTurn(CASES, this.round.index)) {
      const load = cycling('holdfast', each, urls);
      const window = await runLoad(target, load, this.seconds, each.title, WORKER_WARM_UP_MS);
      this.add('holdfast', each, sampleOf(window), load.meter);
      meters.push(load.meter);
      windows.set(each, window);
    }
    for (const language of LANGUAGES) meters.push(await this.hold(language, urls));
    const shape = { connections: HEAVIEST.callers, inflight: HEAVIEST.callers };
    return { ...plain(windows.get(HEAVIEST) as Window), meters, shape, isRepeating: true };
  }

  async onEtcd(): Promise<void> {
    const etcd = new Etcd();
    const onLeader = async (): Promise<string[]> => [`${LOOPBACK}:${await etcd.leader()}`];
    try {
      await etcd.start();
      // etcd is compiled ahead of time, so it needs less warm-up than the nodes.
      const warming = cycling('etcd', HEAVIEST, await onLeader());
      await warming.open();
      await sleep(this.round.warmUps.begin('new etcd members', WARM_UP_MS));
      await warming.stop();
      await this.sample('etcd', onLeader);
    } finally {
      await etcd.stop();
    }
  }

  /** The lock of redis-py knows only one server. */
  async onRedis(service: 'redis' | 'redis_volatile'): Promise<void> {
    const redis = new Redlock(service === 'redis');
    try {
      await redis.start(1);
      await this.sample(service, async () => redis.endpoints);
    } finally {
      await redis.stop();
    }
  }

  private async sample(service: Service, endpoints: () => Promise<string[]>): Promise<void> {
    const { seconds, round } = this;
    const cases = CASES.filter(({ language }) => language.others.includes(service));
    for (const each of inTurn(cases, round.index)) {
      const load = cycling(service, each, await endpoints());
      const warmUpMs = round.warmUps.begin(titleOf(service, each), WORKER_WARM_UP_MS);
      const sample = await sampleOutside(load, { inflight: each.callers, warmUpMs, seconds });
      this.add(service, each, sample, load.meter);
    }
  }

  private async hold(language: Language, endpoints: readonly string[]): Promise<Meter> {
    const title = `${language.name}, ${format(HELD_LEASES)} leases`;
    const command = workerCommand(language, 'holdfast');
    const shape = { callers: HOLDING_CALLERS, ttlS: HELD_TTL_S, held: HELD_LEASES };
    const load = new WorkerLoad({ title, command, endpoints, ...shape });
    await load.open();
    const requests = await requestsPerInterval(() => readRequests(endpoints));
    await load.stop();
    await load.close();
    this.holding[language.key] = requests;
    const detail = `renewals per interval: ${format(requests.renewals)}; no lease was lost`;
    // The leases outlived their TTL, so a count of zero is wrong.
    this.checks.push({ name: title, isKept: requests.renewals > 0, detail });
    say(`${title}: ${detail}`);
    return load.meter;
  }

  private add(service: Service, each: Case, sample: Sample, meter: Meter): void {
    const name = titleOf(service, each);
    const locks = sample.ops_per_second / 2;
    const figures = { locks_per_second: locks, ...sample };
    this.samples[service] = { ...this.samples[service], [each.key]: figures };
    this.latencies.set(name, meter.total());
    const detail = `${meter.operations} answers, ${meter.errors} errors`;
    this.checks.push({ name, isKept: meter.operations > 0 && meter.errors === 0, detail });
    say(`${name}: ${format(locks)} locks/s`);
  }
}

export async function languagesRound(
  options: BenchOptions,
  round: Round,
  measure: OnNodes,
): Promise<Judged> {
  const versions = [...requirePrograms(), ...redisPyVersions()];
  if (round.index === 0) {
    await buildGoWorker('holdfast');
    await buildGoWorker('etcd');
    installRedisPy();
  }
  const state = new LanguagesRound(options.durationS, round);
  const onOthers = async (): Promise<void> => {
    await state.onEtcd();
    for (const service of inTurn(['redis', 'redis_volatile'] as const, round.index)) {
      await state.onRedis(service);
    }
  };
  if (round.index % 2 === 1) await onOthers();
  const judged = await measure((target) => state.onHoldfast(target));
  if (round.index % 2 === 0) await onOthers();
  const { samples, holding, checks, latencies } = state;
  const extra = { languages: { ...samples, holding }, versions };
  return { ...judged, run: { ...judged.run, extra, checks, latencies } };
}
