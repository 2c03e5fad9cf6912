/**
 * One round of `peers`: starts each service in turn and measures its systems. No service runs with
 * less than its default durability. One that is not installed is reported and skipped.
 */
import { readFileSync } from 'node:fs';
import { projectFile } from '../../test/repo/paths.js';
import { DURABILITY, type Target } from '../cluster/target.js';
import type { Check } from '../cluster/verdict.js';
import { LibraryLoad } from '../library/library-load.js';
import type { Load } from '../loads/load.js';
import type { Latency } from '../meters/latency.js';
import { Meter } from '../meters/meter.js';
import { SAMPLE_WARM_UP_MS, type Sample, sampleOf, sampleOutside } from '../meters/sample.js';
import { runLoad, say, type Window, warmUpMsFor } from '../meters/window.js';
import type { BenchOptions } from '../options.js';
import { inTurn, type Measured, plain, type Round, type Runner } from '../profiles/run.js';
import { closedLoop, warmNodes } from '../profiles/run-closed.js';
import { format } from '../reports/spread.js';
import type { PeerSample } from './compare.js';
import { ETCD_ADVICE, Etcd } from './etcd.js';
import type { OwnLoader, Peer } from './peer.js';
import { Redlock, VALKEY_ADVICE } from './redlock.js';
import {
  FEW_IN_FLIGHT,
  type Service,
  type Slice,
  SYSTEMS,
  type System,
  slicesOf,
} from './systems.js';
import { ZooKeeper } from './zookeeper.js';

/** From this duration on, the services' own load tools run for their full time. */
const OWN_LOADER_DURATION_S = 10;
const OWN_LOADER_S = 60;
const SHORT_LOADER_S = 5;
/** A load of a few thousand operations a second needs longer to get its code compiled. */
const SLOW_WARM_UP_MS = 4_000;

/** Each other service, and how to get it. */
const PEERS = {
  etcd: { create: (): Peer => new Etcd(), advice: ETCD_ADVICE },
  Redis: { create: (): Peer => new Redlock(), advice: VALKEY_ADVICE },
  'Redis without fsync': { create: (): Peer => new Redlock(false), advice: VALKEY_ADVICE },
  ZooKeeper: { create: (): Peer => new ZooKeeper(), advice: 'Debian has it as zookeeper' },
};

type Description = Pick<PeerSample, 'version' | 'durability' | 'settings'>;

const HOLDFAST: Description = {
  version: 'this commit',
  durability: `${DURABILITY}; consensus; tokens`,
  settings: 'five nodes, as npm start runs them',
};

function packageVersion(name: string): string {
  const text = readFileSync(projectFile(`node_modules/${name}/package.json`), 'utf8');
  return `${name} ${(JSON.parse(text) as { version: string }).version}`;
}

function loadOn(peer: Peer, { key, inflight }: Slice): Load {
  if (key === 'etcd3') return new LibraryLoad({ name: 'etcd3' }, peer.endpoints, inflight);
  if (key.startsWith('node-redlock'))
    return new LibraryLoad({ name: 'redlock' }, peer.endpoints, inflight);
  const meter = new Meter();
  const done = (): Promise<void> => Promise.resolve();
  const start = (): void => peer.drive(inflight, meter, key === 'etcd-put');
  return { meter, bytes: 0, open: done, start, stop: () => peer.stopDriving(), close: done };
}

function warmUpMsOf({ key, inflight }: Slice): number {
  return inflight <= FEW_IN_FLIGHT || key === 'etcd3' ? SLOW_WARM_UP_MS : SAMPLE_WARM_UP_MS;
}

function titleOf({ key, inflight }: Slice): string {
  return `${SYSTEMS[key].name}, ${format(inflight)} in flight`;
}

class PeersRound {
  readonly samples: PeerSample[] = [];
  readonly checks: Check[] = [];
  readonly latencies = new Map<string, Latency>();
  readonly ownLoaders: Record<string, OwnLoader> = {};

  constructor(
    private readonly options: BenchOptions,
    private readonly round: Round,
  ) {}

  /** The report's own fields cover the slice with the common number in flight, or the last. */
  async onHoldfast(target: Target, slices: readonly Slice[]): Promise<Measured> {
    const { options } = this;
    const { durationS } = options;
    const meters = [await warmNodes(target, warmUpMsFor(durationS))];
    const windows = new Map<Slice, Window>();
    for (const slice of inTurn(slices, this.round.index)) {
      const { key, inflight } = slice;
      const connections = Math.min(inflight, options.connections);
      const load =
        key === 'raw'
          ? await closedLoop(target, { connections, inflight, durationS })
          : LibraryLoad.holdfast(target, inflight, false, null);
      const window = await runLoad(target, load, durationS, titleOf(slice), warmUpMsOf(slice));
      this.add(slice, HOLDFAST, sampleOf(window), load.meter);
      meters.push(load.meter);
      windows.set(slice, window);
    }
    const main = (slices.find((each) => each.inflight === options.inflight) ??
      slices.at(-1)) as Slice;
    const { inflight } = main;
    const connections = main.key === 'raw' ? Math.min(inflight, options.connections) : 1;
    return { ...plain(windows.get(main) as Window), meters, shape: { connections, inflight } };
  }

  async onPeer(service: keyof typeof PEERS, slices: readonly Slice[]): Promise<void> {
    const peer = PEERS[service].create();
    const version = peer.version();
    if (version === null) {
      const detail = `SKIPPED: it is not installed; ${PEERS[service].advice}`;
      say(`${service}: ${detail}`);
      this.checks.push({ name: service, isKept: null, detail });
      return;
    }
    const { durability, settings } = peer;
    const { durationS, systems, rounds } = this.options;
    let errors = 0;
    let first = '';
    try {
      await peer.start();
      for (const slice of inTurn(slices, this.round.index)) {
        const load = loadOn(peer, slice);
        const warmUpMs = this.round.warmUps.begin(titleOf(slice), warmUpMsOf(slice));
        const sample = await sampleOutside(load, { ...slice, warmUpMs, seconds: durationS });
        this.add(slice, { version, durability, settings }, sample, load.meter);
        errors += load.meter.errors;
        first ||= load.meter.firstWrong;
      }
      if (systems === null && this.round.index === rounds - 1) {
        const seconds = durationS >= OWN_LOADER_DURATION_S ? OWN_LOADER_S : SHORT_LOADER_S;
        this.ownLoaders[peer.name] = await peer.runOwnLoader(seconds);
      }
    } finally {
      await peer.stop();
    }
    const detail = `${errors} operations were refused or wrong${first && `, the first: ${first}`}`;
    this.checks.push({ name: peer.name, isKept: errors === 0, detail });
  }

  private add(slice: Slice, description: Description, sample: Sample, meter: Meter): void {
    const { packages = [] }: System = SYSTEMS[slice.key];
    const version = [...packages.map(packageVersion), description.version].join(' on ');
    this.samples.push({ ...slice, ...description, version, ...sample });
    const title = titleOf(slice);
    this.latencies.set(title, meter.total());
    say(`${title}: ${format(sample.ops_per_second)} ops/s, p99 ${format(sample.p99_ms)} ms`);
  }
}

/** @param measure runs a profile on new Holdfast nodes, checks it and stops them */
export async function peersRound<Judged extends { readonly run: Measured }>(
  options: BenchOptions,
  round: Round,
  measure: (runner: Runner) => Promise<Judged>,
): Promise<Judged> {
  const all = slicesOf(options.systems, options.inflight ?? 1);
  const services: Service[] = [...new Set(all.map(({ key }) => SYSTEMS[key].service))];
  const state = new PeersRound(options, round);
  let judged: Judged | undefined;
  for (const service of inTurn(services, round.index)) {
    const slices = all.filter(({ key }) => SYSTEMS[key].service === service);
    if (service === 'Holdfast') judged = await measure((at) => state.onHoldfast(at, slices));
    else await state.onPeer(service, slices);
  }
  if (judged === undefined) throw new Error('Holdfast was not measured');
  const { samples, ownLoaders, checks, latencies } = state;
  const extra = { samples, own_loaders: ownLoaders };
  return { ...judged, run: { ...judged.run, extra, checks, latencies } };
}
