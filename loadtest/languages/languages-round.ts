/**
 * One round of `languages`: the Python and Go clients on Holdfast, and each language's etcd library
 * on etcd. Only one service runs at a time.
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
import {
  inTurn,
  type Judged,
  type Measured,
  type OnNodes,
  plain,
  type Round,
} from '../profiles/run.js';
import { format } from '../reports/spread.js';
import { CASES, HELD_LEASES, LANGUAGES, type Language, type Service } from './plan.js';
import { buildGoWorker, requirePrograms, workerCommand } from './programs.js';
import { HELD_TTL_S, type Requests, readRequests, requestsPerInterval } from './renewals.js';
import { WorkerLoad } from './worker-load.js';

type Case = (typeof CASES)[number];

/** Go with many callers warms each service up, and fills the report's own fields. */
const HEAVIEST = CASES.at(-1) as Case;
/** Neither language compiles at run time, so a worker only has to open its connections. */
const WORKER_WARM_UP_MS = 1_000;
/** python-etcd3 leaves a lease behind for each lock. Their expiry would slow later samples. */
const TTL_S = { holdfast: LEASE_TTL_MS / 1_000, etcd: 3_600 };
const HOLDING_CALLERS = 20;

function cycling(service: Service, each: Case, endpoints: readonly string[]): WorkerLoad {
  const command = workerCommand(each.language, service);
  const title = `${each.title} on ${service}`;
  return new WorkerLoad({ title, command, endpoints, callers: each.callers, ttlS: TTL_S[service] });
}

class LanguagesRound {
  readonly samples: Record<Service, Record<string, unknown>> = { holdfast: {}, etcd: {} };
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
    const { seconds, round } = this;
    const etcd = new Etcd();
    const onLeader = async (each: Case): Promise<WorkerLoad> =>
      cycling('etcd', each, [`${LOOPBACK}:${await etcd.leader()}`]);
    try {
      await etcd.start();
      // etcd is compiled ahead of time, so it needs less warm-up than the nodes.
      const warming = await onLeader(HEAVIEST);
      await warming.open();
      await sleep(round.warmUps.begin('new etcd members', WARM_UP_MS));
      await warming.stop();
      for (const each of inTurn(CASES, round.index)) {
        const load = await onLeader(each);
        const warmUpMs = round.warmUps.begin(`${each.title} on etcd`, WORKER_WARM_UP_MS);
        const sample = await sampleOutside(load, { inflight: each.callers, warmUpMs, seconds });
        this.add('etcd', each, sample, load.meter);
      }
    } finally {
      await etcd.stop();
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
    const name = `${each.title} on ${service}`;
    const locks = sample.ops_per_second / 2;
    this.samples[service][each.key] = { locks_per_second: locks, ...sample };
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
  const versions = requirePrograms();
  if (round.index === 0) {
    await buildGoWorker('holdfast');
    await buildGoWorker('etcd');
  }
  const state = new LanguagesRound(options.durationS, round);
  if (round.index % 2 === 1) await state.onEtcd();
  const judged = await measure((target) => state.onHoldfast(target));
  if (round.index % 2 === 0) await state.onEtcd();
  const { samples, holding, checks, latencies } = state;
  const extra = { languages: { ...samples, holding }, versions };
  return { ...judged, run: { ...judged.run, extra, checks, latencies } };
}
