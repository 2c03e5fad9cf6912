/**
 * The part of a rejoin that `admin open` does for a cluster without shards.
 *
 * Invariant: a restored shard admits the credentials of its backup only after it has the source's
 * revocations. It is still detached then, so it passes none of these changes on.
 */
import type { TtlLimits } from '../../core/locks/access/policy-rules.js';
import { allowedHoldMs } from '../../core/locks/grace-length.js';
import type { ShardStatus } from '../../replica/read/shard-reads.js';
import { Commands } from '../../schema/commands.js';
import type { Settings } from '../../schema/settings.js';
import { DETACHED_REQUEST } from '../../schema/shards/layout.js';
import { RECOVERY_PRINCIPAL } from '../../server/security/recovery-token.js';
import { readTrust } from '../recovery/trust-text.js';
import { copyConfig, readConfig } from './config-copy.js';
import type { Shard, ShardSet } from './shard-set.js';

interface GracePlan {
  readonly graceMs?: number | undefined;
  trustsEstimate?(estimateMs: number): Promise<boolean>;
}

async function allowedAt({ link }: Shard): Promise<number> {
  const { config } = await readConfig(link);
  const policies = (config.get('policy')?.values() ?? []) as Iterable<TtlLimits>;
  return allowedHoldMs(config.get('settings')?.get('') as Settings, policies);
}

/** How long the restored shards grant nothing after they are attached. */
export async function graceOf(
  all: readonly Shard[],
  statuses: readonly ShardStatus[],
  plan: GracePlan,
): Promise<number> {
  const estimateMs = Math.max(plan.graceMs ?? 0, ...statuses.map((each) => each.grace_ms_needed));
  const periodsMs = statuses.map((each) => each.grace_ms_full ?? 0);
  const allowedMs = Math.max(...periodsMs, ...(await Promise.all(all.map(allowedAt))));
  // A shard that an interrupted rejoin has attached reports only the grace that it has left.
  const leastMs = Math.max(estimateMs, ...statuses.map((each) => each.grace_ms_left));
  if (leastMs >= allowedMs || (await plan.trustsEstimate?.(leastMs))) return leastMs;
  return allowedMs;
}

/** Opens `source` first, so that its restore's administrator is not copied to the other shards. */
export async function openShards(
  set: ShardSet,
  source: Shard,
  restored: readonly Shard[],
): Promise<void> {
  for (const shard of new Set([source, ...restored].filter(({ map }) => !map.attached))) {
    const { principal: subject } = await readTrust(shard.link);
    if (subject === null) continue;
    await copyConfig(set, source, shard, false, [subject, RECOVERY_PRINCIPAL]);
    await shard.link.change(Commands.PrincipalRemove, { subject }, DETACHED_REQUEST);
    set.useOwnCredentials(shard);
  }
}
