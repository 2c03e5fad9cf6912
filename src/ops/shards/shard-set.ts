/**
 * All shards as one command sees them. Any copy of the layout can be stale, so it asks every shard
 * that any other one names. Each is accepted only if it is the cluster that the layout says.
 */
import { type HoldfastError, isHoldfastError } from '../../client/errors.js';
import {
  type Layout,
  liveShards,
  MAIN,
  mergeRecords,
  type ShardRecord,
  shardName,
  shardNumbered,
  withShard,
} from '../../schema/shards/layout.js';
import { initialTable } from '../../schema/shards/table.js';
import { mergeMaps, type ShardMap } from '../../wire/client/shard-map.js';
import { type Operator, ShardLink } from './link.js';
import { answersAsOther, conflict, namedShard, within } from './refusal.js';

/** A cluster that has answered, and its map as it was last read. */
export interface Shard {
  link: ShardLink;
  map: ShardMap;
}

export function nameOf({ map }: Shard): string {
  return shardName(map, map.shard);
}

export class ShardSet {
  /** The union of the layouts. It is empty for a cluster without shards. */
  shards: readonly ShardRecord[] = [];
  /** Maps the number of an unavailable shard to its error. */
  readonly faults = new Map<number, HoldfastError>();
  private readonly found = new Map<number, Shard>();
  private readonly links: ShardLink[] = [];

  constructor(readonly operator: Operator) {}

  /** The shards that have answered and were not removed, in the order of their numbers. */
  get available(): Shard[] {
    const numbers = this.shards.length === 0 ? [0] : liveShards(this).map(({ number }) => number);
    return numbers.flatMap((number) => this.found.get(number) ?? []);
  }

  get attached(): Shard[] {
    return this.available.filter(({ map }) => map.attached);
  }

  /** The view has, for each hash slot, the newest ownership record of any attached shard. */
  get view(): Layout {
    const first: Layout = { shards: this.shards, tables: [initialTable('')] };
    return this.attached.reduce((view, { map }) => mergeMaps(view, map) ?? view, first);
  }

  /** Each seed is the addresses of one shard. Rejects if a seed does not answer. */
  async discover(...seeds: (readonly string[])[]): Promise<void> {
    for (const addresses of seeds) this.include(await this.reach(addresses));
    const tried = new Set<string>();
    const keyOf = (each: ShardRecord): string => [each.number, ...each.addresses].join();
    for (;;) {
      for (const record of this.shards) this.dropIfReplaced(record);
      const missing = liveShards(this).filter(
        (record) => !this.found.has(record.number) && !tried.has(keyOf(record)),
      );
      if (missing.length === 0) break;
      for (const record of missing) tried.add(keyOf(record));
      await Promise.all(missing.map((record) => this.find(record)));
    }
    if (this.shards.length > 0 && shardNumbered(this, 0) === undefined) {
      throw conflict(`this cluster has not finished joining; repeat holdfast shard add at ${MAIN}`);
    }
  }

  /** Connects to a cluster, which need not be a shard. */
  async reach(addresses: readonly string[], operator = this.operator): Promise<Shard> {
    const link = this.link(addresses, operator);
    try {
      return { link, map: await link.readMap() };
    } catch (error) {
      link.close();
      const [dial, ...joinDials] = operator.joinDials ?? [];
      if (dial === undefined || !isHoldfastError(error, 'UNAUTHENTICATED')) throw error;
      return this.reach(addresses, { ...operator, dial, joinDials });
    }
  }

  /** Returns a new link, which is closed with this set. */
  link(addresses: readonly string[], operator = this.operator, clusterId?: string): ShardLink {
    const link = new ShardLink(operator, addresses, clusterId);
    this.links.push(link);
    return link;
  }

  /** Switches the shard's link from a join token, if it used one, to the operator's credentials. */
  useOwnCredentials(shard: Shard): void {
    const { operator, addresses, clusterId } = shard.link;
    if (operator !== this.operator) shard.link = this.link(addresses, this.operator, clusterId);
  }

  include(shard: Shard): void {
    const twin = this.found.get(shard.map.shard);
    if (twin !== undefined && twin.link.clusterId !== shard.link.clusterId) {
      throw conflict(`two running clusters are the shard ${nameOf(shard)}; stop the old one`);
    }
    this.learn(shard.map);
    this.found.set(shard.map.shard, shard);
    this.faults.delete(shard.map.shard);
  }

  async refresh(shard: Shard): Promise<void> {
    shard.map = await shard.link.readMap();
    this.learn(shard.map);
  }

  /** Changes only this command's layout. `reconcile` writes it. */
  put(record: ShardRecord): void {
    this.shards = withShard(this.shards, record);
  }

  /** Throws OptionError for `option` if no shard has this name. */
  named(option: string, name: string): ShardRecord {
    return namedShard(this, option, name);
  }

  /** Throws unless the shard has answered. */
  demand(number: number): Shard {
    const shard = this.found.get(number);
    if (shard !== undefined) return shard;
    throw this.faults.get(number) ?? conflict('the layout has changed; run the command again');
  }

  demandAttached(number: number): Shard {
    const shard = this.demand(number);
    if (shard.map.attached) return shard;
    throw conflict(`the shard ${nameOf(shard)} was restored; run holdfast shard rejoin first`);
  }

  /** Runs `work` for all at once. A shard whose work fails is no longer available. */
  async each(shards: readonly Shard[], work: (shard: Shard) => Promise<unknown>): Promise<void> {
    await Promise.all(
      shards.map((shard) => work(shard).catch((error) => this.lose(shard.map.shard, error))),
    );
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.operator.clock.startTimer(ms, resolve));
  }

  close(): void {
    for (const link of this.links) link.close();
  }

  private lose(number: number, error: unknown): void {
    this.faults.set(number, within(`the shard ${shardName(this, number)}`, error));
    this.found.delete(number);
  }

  private async find({ number, addresses }: ShardRecord): Promise<void> {
    try {
      const shard = await this.reach(addresses);
      if (shard.map.shards.length === 0) throw isOther(shard);
      if (shard.map.shard !== number) {
        throw answersAsOther(addresses.join(), shard.map, shard.map.shard, number);
      }
      this.include(shard);
    } catch (error) {
      this.lose(number, error);
    }
  }

  private dropIfReplaced({ number, cluster_id }: ShardRecord): void {
    const shard = this.found.get(number);
    if (shard?.map.attached && shard.link.clusterId !== cluster_id)
      this.lose(number, isOther(shard));
  }

  /** A restored shard has a new cluster id, which counts only once a rejoin has given it a base. */
  private learn(map: ShardMap): void {
    let { shards } = this;
    for (const record of map.shards) {
      const known = shardNumbered(this, record.number) ?? record;
      if (known !== record && isUnjoined(map, record)) continue;
      const isReplaced = isUnjoined(this.found.get(record.number)?.map, known);
      const merged = isReplaced ? record : mergeRecords(known, record);
      if (merged === null) throw conflict(`its layout has another cluster as ${record.name}`);
      shards = withShard(shards, merged);
    }
    this.shards = shards;
  }
}

function isUnjoined(map: ShardMap | undefined, { number, base, cluster_id }: ShardRecord): boolean {
  const own = map?.attached === false ? shardNumbered(map, map.shard) : undefined;
  return base === 0 && own?.number === number && own.cluster_id === cluster_id;
}

function isOther({ link }: Shard): HoldfastError {
  return conflict(
    `${link.addresses.join()} is the cluster ${link.clusterId}, which the layout does not have. ` +
      'If it was restored, stop it, and restore it with --shard and --layout-from',
  );
}

/** Discovers the shards, runs `work`, and closes every connection. */
export async function withShards<Result>(
  operator: Operator,
  seeds: readonly (readonly string[])[],
  work: (set: ShardSet) => Promise<Result>,
): Promise<Result> {
  const set = new ShardSet(operator);
  try {
    await set.discover(...seeds);
    return await work(set);
  } finally {
    set.close();
  }
}
