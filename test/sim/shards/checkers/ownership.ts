/** I12 and I13, checked after each entry of any shard. */
import type { ShardState } from '../../../../src/core/locks/shards/shard-state.js';
import {
  ownershipOf,
  runsOfBoth,
  summaryUnder,
  tableOf,
} from '../../../../src/schema/shards/table.js';
import { Verdict } from '../../checkers/verdict.js';
import type { LedgerEntry } from '../../ledger.js';
import { NAMES, PREFIXES } from '../plan.js';
import type { Site } from '../site.js';

const EVERY_NAME = [new Uint8Array(0)];

interface Holdings extends Pick<ShardState, 'self' | 'tables'> {
  /** The slots that it owns, for each name and prefix of the workload. */
  readonly slots: ReadonlyMap<string, number>;
}

/** A slot that both own, among all slots of all prefixes. */
function commonSlot(one: Holdings, two: Holdings): string | undefined {
  for (const prefix of new Set([...one.tables, ...two.tables].map((table) => table.prefix))) {
    const bytes = Buffer.from(prefix);
    for (const run of runsOfBoth(tableOf(one.tables, bytes), tableOf(two.tables, bytes))) {
      if (run.ownership.owner === one.self && run.other.owner === two.self) {
        return `slot ${run.start} of '${prefix}'`;
      }
    }
  }
  return undefined;
}

export class Ownership {
  readonly oneOwner = new Verdict('one owner');
  readonly atOwner = new Verdict('claims at the owner');
  /** When a shard last gave or took a name, or slots under a prefix. */
  readonly movedUs = new Map<string, number>();
  private readonly holdings = new Map<Site, Holdings>();
  private readonly rows = new Set<string>();

  ownerOf(name: string): Site | undefined {
    return [...this.holdings.keys()].find((site) => !site.isLost && this.owns(site, name));
  }

  /** The slots under the empty prefix that have an owner. */
  get slotsOwned(): number {
    const live = [...this.holdings].filter(([site]) => !site.isLost);
    return live.reduce((sum, [, { slots }]) => sum + (slots.get('') ?? 0), 0);
  }

  onEntry(site: Site, { events, appliedUs, index }: LedgerEntry): void {
    const { isAttached, isSharded, tables } = site.machine.shards;
    const before = this.holdings.get(site);
    const isServing = isAttached && (isSharded || site.name === 'main');
    if (isServing && tables !== before?.tables) this.onTables(site, appliedUs);
    else if (events.length === 0) return;
    const { locks } = site.machine.list(EVERY_NAME, null, NAMES.length, 2 * NAMES.length);
    const inUse = locks.map(({ name }) => Buffer.from(name).toString());
    const changed = events.flatMap(({ lock }) => (!lock || before?.slots.get(lock) ? [] : lock));
    for (const name of [...inUse, ...changed]) {
      const say = (): string => `I13: ${name} is in use at ${site.name} in entry ${index}`;
      this.atOwner.demand(this.owns(site, name), say);
    }
  }

  private owns(site: Site, name: string): boolean {
    return this.holdings.get(site)?.slots.get(name) === 1;
  }

  private onTables(site: Site, atUs: number): void {
    const { self, tables } = site.machine.shards;
    const slots = new Map<string, number>();
    const now = { self, tables, slots };
    for (const [other, theirs] of this.holdings) {
      if (other === site || other.isLost) continue;
      const slot = commonSlot(now, theirs);
      this.oneOwner.demand(!slot, () => `I12: ${site.name} and ${other.name} both own ${slot}`);
    }
    for (const name of NAMES) {
      const { owner, previous, epoch } = ownershipOf(tables, Buffer.from(name));
      const row = [name, owner, previous, epoch].join();
      this.oneOwner.demand(
        epoch === 0 || this.rows.has(row) || this.owns(site, name),
        () => `I12: ${site.name} has the epoch ${epoch} for ${name}, which no owner has set`,
      );
      this.rows.add(row);
      slots.set(name, Number(owner === self));
    }
    for (const prefix of PREFIXES) {
      slots.set(prefix, summaryUnder(tables, Buffer.from(prefix)).slots.get(self) ?? 0);
    }
    const before = this.holdings.get(site)?.slots;
    for (const [target, count] of slots) {
      if (count !== (before?.get(target) ?? 0)) this.movedUs.set(target, atUs);
    }
    this.holdings.set(site, now);
  }
}
