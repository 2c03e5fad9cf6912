/** The clusters, processes and observers of one run with shards, and the loop that advances it. */

import type { Endpoint, TransportEvents } from '../../../src/wire/client/transport.js';
import { Verdict } from '../checkers/verdict.js';
import { type NetworkConditions, ProcessNetwork, type SimSocket } from '../client/network.js';
import { drawClockRate, pick } from '../client/plan.js';
import { SimProcess } from '../client/process.js';
import { FIRST_UNIX_SECOND } from '../sim-clocks.js';
import type { SimNode } from '../sim-cluster.js';
import type { TraceNote } from '../trace.js';
import { World } from '../world.js';
import { AccessLedger } from './access/ledger.js';
import { Names } from './checkers/names.js';
import { Ownership } from './checkers/ownership.js';
import { Requests } from './checkers/requests.js';
import { ShardsHistory } from './history.js';
import { linksOf } from './links.js';
import { drawShardsPlan, type ShardsPlan } from './plan.js';
import { type Origin, Site } from './site.js';

const EVENTS_MAX = 1_000_000;
const POLL_MS = 20;

export class ShardsScene {
  readonly world: World;
  readonly plan: ShardsPlan;
  readonly conditions: NetworkConditions;
  /** The clock of the scripts, which no fault stops. */
  readonly director: SimProcess;
  /** Every cluster so far, and those that the operator now regards as the shards. */
  readonly sites: Site[] = [];
  readonly shards = new Map<string, Site>();
  readonly history = new ShardsHistory();
  readonly ownership = new Ownership();
  readonly names = new Names();
  readonly requests = new Requests(this.names);
  readonly access = new AccessLedger(this);
  readonly progress = new Verdict('progress');
  readonly forecasts = new Verdict('safe deadline');
  readonly watchEnds = new Verdict('watch ends');
  readonly notes: TraceNote[] = [];
  readonly faultCounts = new Map<string, number>();
  readonly seen = new Map<string, number>();
  /** False once callers are to begin no new work, and no further fault is to come. */
  isWorkloadOn = true;
  commandsRunning = 0;
  /** The token with which the operator's commands log in; '' for none. */
  operatorToken = '';
  /** The token of each shard's latest restore. */
  readonly restoreTokens = new Map<string, string>();
  /** When the last change that a command has sent arrives. */
  lastLateChangeUs = 0;
  private readonly networks: ProcessNetwork[] = [];
  private lastProcessId = 0;
  private hasProcessRun = false;

  constructor(seed: number) {
    const world = new World(seed);
    world.eventsMax = EVENTS_MAX;
    this.world = world;
    this.plan = drawShardsPlan(seed, world);
    const share = (): number => (this.plan.hasFaults ? pick(world, [0, 0.005, 0.02]) : 0);
    this.conditions = {
      delayUs: [100, pick(world, [300, 2_000, 6_000])],
      lostAnswerShare: share(),
      lateRequestShare: share(),
      slowLinkUs: 0,
      lastConnectionId: 0,
      relays: 0,
    };
    this.director = this.newProcess();
  }

  get unixSeconds(): number {
    return FIRST_UNIX_SECOND + Math.floor(this.world.nowUs / 1e6);
  }

  get sockets(): SimSocket[] {
    return this.networks.flatMap(({ sockets }) => [...sockets]);
  }

  shard(name: string): Site {
    return this.shards.get(name) as Site;
  }

  note(text: string): void {
    this.notes.push({ atUs: this.world.nowUs, text });
  }

  count(what: string): void {
    this.seen.set(what, (this.seen.get(what) ?? 0) + 1);
  }

  fault(kind: string, detail: string): void {
    this.faultCounts.set(kind, (this.faultCounts.get(kind) ?? 0) + 1);
    this.note(`FAULT ${kind}: ${detail}`);
  }

  newProcess(): SimProcess {
    this.lastProcessId += 1;
    return new SimProcess(this.world, this.lastProcessId, drawClockRate(this.world), () => {
      this.hasProcessRun = true;
    });
  }

  /** Starts a cluster, at the addresses of `replaced` if that is given. */
  startSite(name: string, origin: Origin, replaced?: Site): Site {
    const { world, sites } = this;
    const nodes = replaced?.addresses.length ?? (world.chance(0.25) ? 3 : 1);
    const host = replaced?.host ?? `${name}-${sites.length}`;
    const site = new Site(world, name, host, nodes, origin, (own, node) =>
      linksOf(this, own, node),
    );
    if (this.plan.hasFaults && this.isWorkloadOn) {
      Object.assign(site.cluster.network, { loss: 0.01, duplication: 0.02, delayUs: [50, 2_000] });
    }
    site.onEntry = (entry) => {
      for (const each of [this.ownership, this.requests, this.names]) each.onEntry(site, entry);
      if (this.plan.hasAccess) this.access.onEntry(site);
    };
    sites.push(site);
    this.note(`${name} starts at ${site.addresses} as ${site.clusterId}`);
    return site;
  }

  /** Connects a process to the newest cluster at a host. */
  dial(process: SimProcess, endpoint: Endpoint, events: TransportEvents): SimSocket {
    const site = this.sites.findLast(({ host }) => host === endpoint.host) as Site;
    const network = new ProcessNetwork(site.cluster, process, this.conditions);
    this.networks.push(network);
    holdBack(network, site);
    return network.dial(endpoint, events);
  }

  /** As `dial`, for a process that presents this token. */
  dialAs(process: SimProcess, token: string) {
    return (endpoint: Endpoint, events: TransportEvents): SimSocket => {
      const onOpen = (): void => events.onOpen(token === '' ? undefined : Buffer.from(token));
      return this.dial(process, endpoint, {
        onOpen,
        onBytes: (bytes) => events.onBytes(bytes),
        onDrain: () => events.onDrain(),
        onClose: (error) => events.onClose(error),
      });
    };
  }

  /** The cluster reaches nobody for `forMs`. The bytes of a process arrive afterwards. */
  cutOff(site: Site, forMs: number): void {
    site.cutUntilUs = Math.max(site.cutUntilUs, this.world.nowUs + forMs * 1_000);
    site.isolatedUntilUs = Math.max(site.isolatedUntilUs, site.cutUntilUs);
    for (const each of this.networks) if (each.cluster === site.cluster) holdBack(each, site);
  }

  /** Crashes nodes, and starts them after `forMs` unless the cluster is lost by then. */
  crash(site: Site, nodes: readonly SimNode[], forMs: number): void {
    for (const node of nodes) {
      site.cluster.crash(node);
      this.world.after(
        forMs * 1_000,
        () => site.isLost || site.isStopped || site.cluster.start(node),
      );
    }
    for (const socket of this.sockets) if (nodes.includes(socket.node)) socket.reset();
  }

  /** Stops all nodes until the returned function is called. */
  stop(site: Site): () => void {
    site.isStopped = true;
    this.crash(site, site.cluster.nodes, 0);
    return () => {
      site.isStopped = false;
      this.crash(site, site.cluster.nodes, 0);
    };
  }

  lose(site: Site): void {
    site.isLost = true;
    this.crash(site, site.cluster.nodes, 0);
  }

  sleep(leastMs: number, mostMs = leastMs): Promise<void> {
    return this.director.sleep(this.world.between(leastMs, mostMs));
  }

  /** Resolves with whether `holds` came true within `ms`. */
  async until(ms: number, holds: () => boolean): Promise<boolean> {
    for (let leftMs = ms; leftMs > 0 && !holds(); leftMs -= POLL_MS) await this.sleep(POLL_MS);
    return holds();
  }

  /** Lets time pass until `script` settles. Promises come to rest before each further event. */
  run(script: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      const hasRun = (): boolean => this.hasProcessRun;
      const turn = (): void => {
        if (isOver) return;
        try {
          this.hasProcessRun = false;
          if (!this.world.run(Infinity, hasRun)) throw new Error('the script waits for nothing');
          setImmediate(turn);
        } catch (error) {
          reject(error);
        }
      };
      script
        .finally(() => {
          isOver = true;
        })
        .then(resolve, reject);
      setImmediate(turn);
    });
  }
}

function holdBack({ routes }: ProcessNetwork, { cutUntilUs }: Site): void {
  for (const route of routes) {
    route.requestsHeldUntilUs = cutUntilUs;
    route.answersHeldUntilUs = cutUntilUs;
  }
}
