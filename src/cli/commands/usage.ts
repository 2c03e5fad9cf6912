/** `holdfast usage`: shows what each tenant and principal holds, beside its quotas. */
import { badRequest, isHoldfastError } from '../../client/errors.js';
import type { Shard } from '../../ops/shards/shard-set.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { formatTable } from '../../ops/terminal/output.js';
import { Commands } from '../../schema/commands.js';
import { shardName } from '../../schema/shards/layout.js';
import {
  byUse,
  COUNTED,
  type Counts,
  type Limits,
  type PrincipalUsage,
  tenantsOf,
  type UsagePage,
} from '../../views/usage.js';

interface Row {
  readonly used: Counts;
  readonly quota: Limits;
  /** With shards: a shard, or `all` for their sum. */
  readonly shard?: string;
}

async function readPrincipals({ link }: Shard): Promise<PrincipalUsage[]> {
  const principals: PrincipalUsage[] = [];
  for (let cursor: string | null = ''; cursor !== null; ) {
    const [page] = (await link.ask(Commands.Usage, { cursor: cursor || null })) as [UsagePage];
    principals.push(...page.principals);
    cursor = page.next_cursor;
  }
  return principals.sort(byUse);
}

/** `321 of 1000` for each counted limit, and then the limits that each node counts by itself. */
function cellsOf({ used, quota, shard }: Row): string[] {
  const counts = COUNTED.map((kind) => `${used[kind]}${kind in quota ? ` of ${quota[kind]}` : ''}`);
  const others = Object.entries(quota).filter(([limit]) => !(limit in used));
  return [...(shard ? [shard] : []), ...counts, others.map((each) => each.join(' ')).join(', ')];
}

/** Each shard enforces quotas by itself, so the rows that sum up all shards show no quota. */
function usageOf(byShard: ReadonlyMap<string, PrincipalUsage[]>, hasShards: boolean) {
  const all = [...byShard].sort().map(([shard, principals]) => {
    const where = hasShards ? { shard } : {};
    return {
      tenants: tenantsOf(principals).map((tenant) => ({ ...tenant, ...where })),
      principals: principals.map(({ tenant_quota: _, ...rest }) => ({ ...rest, ...where })),
    };
  });
  const sums = byShard.size < 2 ? [] : tenantsOf([...byShard.values()].flat());
  const tenants = [
    ...sums.map((sum) => ({ ...sum, quota: {}, shard: 'all' })),
    ...all.flatMap((each) => each.tenants),
  ];
  return { tenants, principals: all.flatMap((each) => each.principals).sort(byUse) };
}

async function run(input: CommandInput): Promise<number> {
  const { operating } = await import('../shards/operating.js');
  return operating(input, async (set) => {
    const only = input.text('shard');
    const isAsked = (number: number): boolean =>
      (only ?? shardName(set, number)) === shardName(set, number);
    const byShard = new Map<string, PrincipalUsage[]>();
    await set.each(
      set.available.filter(({ map }) => isAsked(map.shard)),
      async (shard) => byShard.set(shardName(set, shard.map.shard), await readPrincipals(shard)),
    );
    const faults = [...set.faults].filter(([number]) => isAsked(number)).map(([, fault]) => fault);
    if (byShard.size === 0) {
      const isOld = isHoldfastError(faults[0]) && faults[0].details.field === 'command';
      throw isOld
        ? badRequest('command', 'the leader runs an older version; upgrade it')
        : faults[0];
    }
    const usage = usageOf(byShard, set.shards.length > 0);
    const columns = [...(set.shards.length > 0 ? ['shard'] : []), ...COUNTED, 'other limits'];
    const tenants = usage.tenants.map((row) => [row.tenant ?? '(none)', ...cellsOf(row)]);
    const principals = usage.principals.map((row) => [
      row.principal,
      row.tenant ?? '-',
      ...cellsOf(row),
    ]);
    for (const { message } of faults) input.output.note(message);
    input.output.result(usage, [
      ...formatTable([['tenant', ...columns], ...tenants]),
      '',
      ...formatTable([['principal', 'tenant', ...columns], ...principals]),
    ]);
    return faults.length === 0 ? ExitCode.Ok : ExitCode.Unavailable;
  });
}

export const usageCommand: CommandSpec = {
  path: ['usage'],
  scope: 'all',
  summary: 'show what each tenant and principal holds, beside its quotas',
  details:
    'The one with most leases comes first. As in a quota, leases include waits. It needs only ' +
    'the verb inventory, which can change nothing. Each shard applies the quotas by itself, so ' +
    'with shards there is a row for each, and a sum for each tenant.',
  arguments: [],
  options: CLUSTER_OPTIONS,
  examples: [{ args: 'usage', description: 'who fills the cluster' }],
  run,
};
