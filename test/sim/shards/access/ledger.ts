/**
 * Checks the promises about access in a deployment with shards. It reads only each shard's tokens,
 * rules and quotas after each entry, and knows nothing of journals or versions.
 */
import { Verdict } from '../../checkers/verdict.js';
import type { ShardsScene } from '../scene.js';
import type { Site } from '../site.js';

/** `token ID`, `rule ROLE PREFIX`, `quota NAME` or `principal NAME`. */
export type Item = string;

function itemsOf({ machine: { access } }: Site): Set<Item> {
  const principals = [...access.all('principal')];
  return new Set([
    ...principals.map(([name]) => `principal ${name}`),
    ...principals.flatMap(([, { tokens }]) =>
      tokens.map(({ hash }) => `token ${hash.slice(0, 16)}`),
    ),
    ...[...access.all('role')].flatMap(([role, { rules }]) =>
      rules.map(({ prefix }) => `rule ${role} ${prefix}`),
    ),
    ...[...access.all('quota').keys()].map((name) => `quota ${name}`),
  ]);
}

export class AccessLedger {
  readonly madeOnce = new Verdict('made once');
  readonly callerKnows = new Verdict('caller knows');
  readonly nothingReturns = new Verdict('nothing comes back');
  readonly spreadsNothing = new Verdict('spreads nothing');
  readonly noneSpecial = new Verdict('no shard is special');
  readonly journalShrinks = new Verdict('journal shrinks');
  /** What must be in every shard at the end, and what must be in none, by whose promise. */
  readonly wanted = new Set<Item>();
  readonly unwanted = new Map<Item, Verdict>();
  /** No script grants these again once it has taken them away. */
  readonly final = new Set<Item>();
  private readonly seen = new Map<Site, { version: number; items: Set<Item>; lost: Set<Item> }>();

  constructor(private readonly scene: ShardsScene) {}

  get verdicts(): Verdict[] {
    const { madeOnce, callerKnows, nothingReturns, spreadsNothing, noneSpecial } = this;
    return [
      madeOnce,
      callerKnows,
      nothingReturns,
      spreadsNothing,
      noneSpecial,
      this.journalShrinks,
    ];
  }

  onEntry(site: Site): void {
    const { access, shards } = site.machine;
    const last = this.seen.get(site);
    if (!shards.isAttached || last?.version === access.version) return;
    const [items, lost] = [itemsOf(site), last?.lost ?? new Set<Item>()];
    for (const item of lost) {
      this.nothingReturns.demand(!items.has(item), () => `${site.name} has ${item} again`);
    }
    for (const item of last?.items ?? [])
      if (!items.has(item) && this.final.has(item)) lost.add(item);
    this.seen.set(site, { version: access.version, items, lost });
  }

  has(site: Site, item: Item): boolean {
    return itemsOf(site).has(item);
  }

  /** A caller was told that every shard but `pending` has, or no longer has, the item. */
  onConfirmed(item: Item, isPresent: boolean, pending: readonly string[] = []): void {
    for (const site of this.scene.shards.values()) {
      if (pending.includes(site.name)) continue;
      const say = (): string => `${site.name} lacks the confirmed change of ${item}`;
      this.callerKnows.demand(this.has(site, item) === isPresent, say);
    }
  }

  /** What is wrong now, if all changes have spread. */
  faults(sites: readonly Site[]): [Verdict, string][] {
    const configs = sites.map(({ machine }) => machine.sharedConfig(0).join());
    const differences = sites.flatMap((site): [Verdict, string][] => {
      const items = itemsOf(site);
      const missing = [...this.wanted].filter((item) => !items.has(item));
      const surplus = [...this.unwanted].filter(([item]) => items.has(item));
      return [
        ...surplus.map(([item, verdict]): [Verdict, string] => [
          verdict,
          `${site.name} has ${item}`,
        ]),
        ...missing.map((item): [Verdict, string] => [this.madeOnce, `${site.name} lacks ${item}`]),
      ];
    });
    if (new Set(configs).size > 1) differences.push([this.madeOnce, 'the shards differ']);
    return differences;
  }
}
