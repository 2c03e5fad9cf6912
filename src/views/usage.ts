/** What principals hold, and its sum for each tenant, for `holdfast usage` and the metrics. */

/** What the replicated state counts against the quota of the same name. */
export const COUNTED = ['leases', 'waits', 'sessions', 'results'] as const;

/** `leases` includes the waits, as its quota does. */
export type Counts = Readonly<Record<(typeof COUNTED)[number], number>>;
/** The limits that apply, by their names. */
export type Limits = Readonly<Record<string, number>>;

export type PrincipalUsage = {
  readonly principal: string;
  readonly tenant: string | null;
  readonly used: Counts;
  readonly quota: Limits;
  readonly tenant_quota: Limits;
};

export type UsagePage = {
  readonly principals: readonly PrincipalUsage[];
  readonly next_cursor: string | null;
};

export interface TenantUsage {
  /** Null in the row for the principals that have no tenant. */
  readonly tenant: string | null;
  readonly used: Counts;
  readonly quota: Limits;
}

export function sumOf(all: readonly { readonly used: Counts }[]): Counts {
  const sums = COUNTED.map((kind) => [kind, all.reduce((sum, { used }) => sum + used[kind], 0)]);
  return Object.fromEntries(sums);
}

/** Sorts the one that holds most first. */
export function byUse({ used: one }: { used: Counts }, { used: other }: { used: Counts }): number {
  return COUNTED.reduce((order, kind) => order || other[kind] - one[kind], 0);
}

/** The tenant that holds most comes first. */
export function tenantsOf(principals: readonly PrincipalUsage[]): TenantUsage[] {
  const groups = new Map<string | null, PrincipalUsage[]>();
  for (const each of principals) {
    const group = groups.get(each.tenant) ?? [];
    groups.set(each.tenant, group);
    group.push(each);
  }
  return [...groups]
    .map(([tenant, group]) => ({ tenant, used: sumOf(group), quota: group[0]?.tenant_quota ?? {} }))
    .sort(byUse);
}
