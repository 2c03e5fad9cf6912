/** How much of each quota is used, for the limits that the replicated state counts. */
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { ANONYMOUS } from '../../schema/verbs.js';
import type { ReadContext } from './context.js';

/** What counts against the limit of each name. `leases` includes the waits. */
export type QuotaUse = Record<'leases' | 'waits' | 'sessions' | 'results', number>;

const UNUSED: QuotaUse = { leases: 0, waits: 0, sessions: 0, results: 0 };

function merge(
  uses: Map<string, QuotaUse>,
  key: string,
  use: QuotaUse,
  combine: (left: number, right: number) => number,
): void {
  const known = uses.get(key) ?? UNUSED;
  uses.set(key, {
    leases: combine(known.leases, use.leases),
    waits: combine(known.waits, use.waits),
    sessions: combine(known.sessions, use.sessions),
    results: combine(known.results, use.results),
  });
}

/**
 * The use of every quota of a principal or tenant, by `scope:subject`. The quota `*` applies to
 * each subject by itself, so its use is the greatest among them.
 */
export function quotaUse({ access, usage }: ReadContext['machine']): Map<string, QuotaUse> {
  const subjects = new Map<string, QuotaUse>();
  const add = (name: string, number: number, tenant: string): void => {
    const { leases, waits, sessions, freeResults, sessionResults } = usage.of(number);
    const use = { leases: leases + waits, waits, sessions, results: freeResults + sessionResults };
    subjects.set(`principal:${name}`, use);
    if (tenant !== '') merge(subjects, `tenant:${tenant}`, use, (left, right) => left + right);
  };
  add(ANONYMOUS, PRINCIPAL_BUILT_IN, '');
  for (const [name, { number, tenant }] of access.all('principal')) add(name, number, tenant);
  const quotas = access.all('quota');
  const counted = [...quotas.keys()].filter((key) => /^(principal|tenant):/.test(key));
  const uses = new Map(counted.map((key) => [key, UNUSED]));
  for (const [key, use] of subjects) {
    merge(uses, quotas.has(key) ? key : `${key.slice(0, key.indexOf(':'))}:*`, use, Math.max);
  }
  return uses;
}
