/** How much of each quota is used, for the limits that the replicated state counts. */
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { ANONYMOUS } from '../../schema/verbs.js';
import {
  COUNTED,
  type Counts,
  type Limits,
  type PrincipalUsage,
  sumOf,
  tenantsOf,
} from '../../views/usage.js';
import type { ReadContext } from './context.js';

type Machine = ReadContext['machine'];

/** The principal with this name, which may be the built-in one. */
export function usageOf({ access, usage }: Machine, principal: string): PrincipalUsage {
  const { number = PRINCIPAL_BUILT_IN, tenant = '' } = access.get('principal', principal) ?? {};
  const { leases, waits, sessions, freeResults, sessionResults } = usage.of(number);
  const quotaOf = (scope: string, subject: string): Limits => ({
    ...(access.get('quota', `${scope}:${subject}`) ?? access.get('quota', `${scope}:*`)),
  });
  return {
    principal,
    tenant: tenant || null,
    used: { leases: leases + waits, waits, sessions, results: freeResults + sessionResults },
    quota: quotaOf('principal', principal),
    tenant_quota: tenant === '' ? {} : quotaOf('tenant', tenant),
  };
}

export function usageOfAll(machine: Machine): PrincipalUsage[] {
  return [ANONYMOUS, ...machine.access.all('principal').keys()].map((name) =>
    usageOf(machine, name),
  );
}

/**
 * The use of every quota of a principal or tenant, by `scope:subject`. The quota `*` applies to
 * each subject by itself, so its use is the greatest among them.
 */
export function quotaUse(machine: Machine): Map<string, Counts> {
  const quotas = machine.access.all('quota');
  const counted = [...quotas.keys()].filter((key) => /^(principal|tenant):/.test(key));
  const uses = new Map(counted.map((key) => [key, sumOf([])]));
  const add = (scope: string, subject: string, used: Counts): void => {
    const key = quotas.has(`${scope}:${subject}`) ? `${scope}:${subject}` : `${scope}:*`;
    const greatest = COUNTED.map((kind) => [
      kind,
      Math.max(used[kind], uses.get(key)?.[kind] ?? 0),
    ]);
    uses.set(key, Object.fromEntries(greatest));
  };
  const principals = usageOfAll(machine);
  for (const { principal, used } of principals) add('principal', principal, used);
  for (const { tenant, used } of tenantsOf(principals))
    if (tenant !== null) add('tenant', tenant, used);
  return uses;
}
