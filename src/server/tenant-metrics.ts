/** The metrics of what each tenant holds. A cluster without tenants has none. */
import { type Family, gauge, type Sample } from '../observe/families.js';
import { COUNTED, type Limits, sumOf, type TenantUsage } from '../views/usage.js';
import { METRIC_TENANTS_MAX } from './limits.js';

/** Labels for callers without a tenant and for the smaller tenants. No tenant can be so named. */
const [NO_TENANT, OTHER_TENANTS] = ['(none)', '(other)'];

/** Merges the tenants beyond METRIC_TENANTS_MAX into one. The largest must come first. */
function bounded(tenants: readonly TenantUsage[]): TenantUsage[] {
  const named = tenants.filter(({ tenant }) => tenant !== null);
  if (named.length === 0) return [];
  const rest = named.splice(METRIC_TENANTS_MAX);
  const other = rest.length === 0 ? [] : [{ tenant: OTHER_TENANTS, used: sumOf(rest), quota: {} }];
  return [...named, ...other, ...tenants.filter(({ tenant }) => tenant === null)];
}

function samplesOf(read: (tenant: TenantUsage) => Limits) {
  return (tenants: readonly TenantUsage[]): Sample[] =>
    bounded(tenants).flatMap((each) =>
      COUNTED.flatMap((limit) => {
        const value = read(each)[limit];
        return value === undefined
          ? []
          : { labels: { tenant: each.tenant ?? NO_TENANT, limit }, value };
      }),
    );
}

export const TENANT_METRICS: readonly Family<readonly TenantUsage[]>[] = [
  gauge(
    'holdfast_tenant_usage',
    `What a tenant has of each limit. Beyond the ${METRIC_TENANTS_MAX} with most leases, tenants ` +
      `are summed as ${OTHER_TENANTS}; principals without one are ${NO_TENANT}.`,
    samplesOf(({ used }) => used),
  ),
  gauge(
    'holdfast_tenant_quota',
    'The quota of those tenants, where they have one.',
    samplesOf(({ quota }) => quota),
  ),
];
