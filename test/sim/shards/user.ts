/** A process with the shipped client. It records its calls, its leases and its watches. */
import { Client } from '../../../src/client/client.js';
import { connectWith } from '../../../src/client/connect.js';
import { HoldfastError } from '../../../src/client/errors.js';
import type { Lease } from '../../../src/client/lease/lease.js';
import type { AcquireOptions } from '../../../src/client/options.js';
import type { Dial } from '../../../src/wire/client/transport.js';
import type { SimSocket } from '../client/network.js';
import type { SimProcess } from '../client/process.js';
import { hasMoved } from './checkers/clients.js';
import type { WatchRecord } from './history.js';
import { DEADLINE_MS, NAMES, PREFIXES } from './plan.js';
import type { ShardsScene } from './scene.js';

const LOOK_EVERY_MS = 100;
const CONNECTS_MAX = 50;
export const IN_TIME = { deadlineMs: DEADLINE_MS };

export function namesUnder(prefix: string): string[] {
  return NAMES.filter((name) => name.startsWith(prefix));
}

/** Any other error is a bug, and ends the run. */
export function codeOf(error: unknown): string {
  if (error instanceof HoldfastError) return error.code;
  throw error;
}

export class User {
  private tags = 0;

  private constructor(
    readonly scene: ShardsScene,
    readonly process: SimProcess,
    readonly client: Client,
    readonly sockets: readonly SimSocket[],
  ) {}

  /** Connects with the endpoints of all present shards. */
  static async start(scene: ShardsScene): Promise<User> {
    const clock = scene.newProcess();
    const sockets: SimSocket[] = [];
    const dial: Dial = (endpoint, events) => {
      sockets.push(scene.dial(clock, endpoint, events));
      return sockets.at(-1) as SimSocket;
    };
    for (let attempt = 1; ; attempt += 1) {
      const endpoints = [...scene.shards.values()].flatMap(({ addresses }) => addresses);
      try {
        const client = await connectWith({ endpoints, ...IN_TIME }, { clock, dial });
        return new User(scene, clock, client, sockets);
      } catch (error) {
        if (scene.plan.isCalm || attempt === CONNECTS_MAX) throw error;
        scene.note(`p${clock.id} cannot connect: ${codeOf(error)}`);
        await clock.sleep(200);
      }
    }
  }

  /** A client cannot find the shards again once every cluster that it knows is lost. */
  get isStranded(): boolean {
    const { shards } = Client.routerOf(this.client).mapCache.layout;
    const known = [this.client.clusterId, ...shards.map((shard) => shard.cluster_id)];
    return ![...this.scene.shards.values()].some(({ clusterId }) => known.includes(clusterId));
  }

  newTag(): string {
    this.tags += 1;
    return `p${this.process.id}.${this.tags}`;
  }

  /** Resolves with undefined if the call fails. `waitMs` is its time beyond DEADLINE_MS. */
  async call<Value>(
    text: string,
    names: readonly string[] | null,
    send: () => Promise<Value>,
    waitMs = 0,
  ): Promise<Value | undefined> {
    const { scene, process } = this;
    const what = `p${process.id} ${text}`;
    const [startUs, dueMs] = [scene.world.nowUs, process.runningMs() + DEADLINE_MS + waitMs];
    const end = (code: string, detail = ''): undefined => {
      const overdueMs = process.runningMs() - dueMs;
      scene.history.calls.push({ what, names, startUs, endUs: scene.world.nowUs, overdueMs, code });
      scene.note(`${what} from ${startUs / 1_000}: ${code} ${detail}`);
    };
    try {
      const value = await send();
      end('OK');
      return value;
    } catch (error) {
      return end(this.failureOf(error), (error as Error).message);
    }
  }

  acquire(names: readonly string[], given: AcquireOptions): Promise<Lease | undefined> {
    const { client } = this;
    const options = { ...IN_TIME, waitMs: 0, metadata: given.requestId ?? this.newTag(), ...given };
    const isSet = names.length > 1;
    const how = options.session === null ? ' without a session' : '';
    return this.call(
      `${isSet ? 'acquireAll' : 'acquire'} ${names} as ${options.metadata}${how}`,
      options.session ? null : names,
      () => (isSet ? client.acquireAll(names, options) : client.acquire(`${names}`, options)),
      options.waitMs,
    );
  }

  /** Relies on a lease for `forMs`, or until the safe deadline that it has last reported. */
  async hold(lease: Lease, forMs: number): Promise<void> {
    const { scene, process } = this;
    const beliefs = lease.names.map((name) => ({ name, token: lease.token, untilUs: 0 }));
    const letGo = (): void => {
      for (const belief of beliefs) belief.untilUs = Math.min(belief.untilUs, scene.world.nowUs);
    };
    scene.history.beliefs.push(...beliefs);
    lease.signal.addEventListener('abort', letGo);
    for (let leftMs = forMs; leftMs > 0 && lease.remainingMs() > 0; leftMs -= LOOK_EVERY_MS) {
      for (const belief of beliefs) belief.untilUs = process.trueUsAfter(lease.remainingMs());
      this.checkForecast(lease);
      await process.sleep(Math.min(leftMs, LOOK_EVERY_MS));
    }
    lease.signal.removeEventListener('abort', letGo);
    letGo();
  }

  release(lease: Lease, unfinished = false): Promise<unknown> {
    return this.call(`release ${lease.names} ${lease.token}`, lease.names, () =>
      lease.release({ ...IN_TIME, unfinished }),
    );
  }

  /** Acquires a lock, holds it and releases it. Resolves with whether it was granted. */
  async visit(name: string, options: AcquireOptions, forMs = 1): Promise<boolean> {
    const lease = await this.acquire([name], options);
    if (lease === undefined) return false;
    await this.hold(lease, forMs);
    await this.release(lease);
    return true;
  }

  /** Follows a name or a prefix until the client is closed. */
  async watch(target: string, recovers: boolean): Promise<void> {
    const { scene, client } = this;
    const method = PREFIXES.includes(target) ? 'watchPrefix' : 'watch';
    const options = { recovers, snapshot: scene.world.chance(0.5) };
    for (let end = 'COMPACTED'; end === 'COMPACTED'; ) {
      let record = this.beginWatch(target);
      end = 'SHUTTING_DOWN';
      try {
        for await (const item of client[method](target, options)) {
          if (item.type === 'snapshot' && item.isFirst && record.begunUs < Infinity) {
            this.endWatch(record, 'COMPACTED');
            record = this.beginWatch(target);
          }
          record.begunUs = Math.min(record.begunUs, scene.world.nowUs);
          if (item.type !== 'snapshot' && item.type !== 'progress') record.events.push(item);
        }
      } catch (error) {
        end = this.failureOf(error);
        scene.note(`p${this.process.id} watch of '${target}': ${error}`);
      }
      this.endWatch(record, end);
    }
  }

  /** Few leases run out while they are held, so the time left is also compared with the owner's. */
  private checkForecast(lease: Lease): void {
    const { name, token } = lease;
    const site = this.scene.ownership.ownerOf(name);
    if (site?.isBetweenEntries !== true) return;
    const holder = site.machine.get(Buffer.from(name), 0, name.length, 0)?.holder;
    if (holder?.token !== token) return;
    const [believedMs, leftMs] = [lease.remainingMs(), holder.deadline - site.machine.now];
    const say = (): string => `I1: ${name} ${token} counts on ${believedMs} ms, but has ${leftMs}`;
    this.scene.forecasts.demand(believedMs <= leftMs, say);
  }

  /** As without shards, a stranded client refuses the restored cluster at its endpoints. */
  private failureOf(error: unknown): string {
    return codeOf(error) === 'BAD_REQUEST' && this.isStranded ? 'STRANDED' : codeOf(error);
  }

  private beginWatch(target: string): WatchRecord {
    const { world, history } = this.scene;
    const times = { openedUs: world.nowUs, begunUs: Infinity };
    const record = { target, covered: namesUnder(target), ...times, events: [], end: null };
    history.watches.push(record);
    this.scene.note(`p${this.process.id} watches '${target}'`);
    return record;
  }

  private endWatch(record: WatchRecord, code: string): void {
    const { plan, history, ownership, watchEnds, world } = this.scene;
    record.end = code;
    if (code !== 'COMPACTED' || !plan.isCalm || history.outage !== null) return;
    const say = (): string => `'${record.target}' has not moved, but ends at ${world.nowUs} µs`;
    watchEnds.demand(hasMoved(record, ownership.movedUs), say);
  }
}
