/** Removes an empty shard. Its record stays as a tombstone, so that no backup can revive it. */
import { TimeLeft } from '../../client/time/time-left.js';
import { liveShards, MAIN, type ShardRecord } from '../../schema/shards/layout.js';
import { summaryOf } from '../../schema/shards/table.js';
import { formatDuration } from '../../views/format.js';
import { shownPrefix } from '../../wire/client/shard-map.js';
import { OptionError } from '../terminal/option-error.js';
import { reconcile, wantedLayout, writeLayout } from './reconcile.js';
import { conflict } from './refusal.js';
import type { ShardSet } from './shard-set.js';
import { awaitDelivery } from './sync-wait.js';

const POLL_MS = 250;

export interface RemovePlan {
  readonly name: string;
  readonly timeoutMs: number;
  readonly isDryRun?: boolean;
  onWait?(reason: string): void;
}

function demandEmpty(set: ShardSet, { number, name }: ShardRecord): void {
  const owned = set.view.tables.filter((table) => summaryOf([table]).slots.has(number));
  if (owned.length === 0) return;
  const prefixes = owned.map((table) => `'${shownPrefix(table)}'`).join(', ');
  throw conflict(`the shard ${name} still owns slots of ${prefixes}; move them away first`);
}

/** A revocation that only this shard has would be lost with it. */
async function demandDelivery(set: ShardSet, { number, name }: ShardRecord): Promise<void> {
  const lacking = await awaitDelivery(set, set.demand(number));
  if (lacking.length === 0) return;
  throw conflict(
    `${name} has changes that have not reached ${lacking.join(', ')}; see holdfast shard list`,
  );
}

/** During a detour, the new owner of a slot still sends retries to the previous one. */
async function outwaitDetours(set: ShardSet, plan: RemovePlan): Promise<void> {
  const timeLeft = new TimeLeft(set.operator.clock, plan.timeoutMs);
  for (let poll = 0; ; poll += 1) {
    const statuses = await Promise.all(set.attached.map(({ link }) => link.readStatus()));
    const leftMs = Math.max(...statuses.map(({ detour_ms_left }) => detour_ms_left));
    if (leftMs === 0) return;
    const reason = `the detour after the last move lasts another ${formatDuration(leftMs)}`;
    if (leftMs >= timeLeft.ms) throw conflict(`${reason}; run the command again then`);
    if (poll === 0) plan.onWait?.(reason);
    await set.sleep(Math.max(POLL_MS, leftMs));
  }
}

/**
 * Every shard must answer, because afterwards no rejoin asks the removed one for its ownership
 * records.
 */
export async function removeShard(set: ShardSet, plan: RemovePlan): Promise<void> {
  const { name, isDryRun } = plan;
  if (name === MAIN) throw new OptionError('NAME', `the shard ${MAIN} cannot be removed`);
  if (set.shards.findLast((each) => each.name === name)?.state === 'removed') {
    if (!isDryRun) await reconcile(set, { needed: [] });
    return;
  }
  const record = set.named('NAME', name);
  const needed = liveShards(set).map(({ number }) => set.demandAttached(number));
  demandEmpty(set, record);
  await demandDelivery(set, record);
  if (isDryRun) return;
  set.put({ ...record, state: 'closed' });
  // Ownership records are read after each shard has marked it closed, so they include a give that
  // came just before.
  await reconcile(set, { needed });
  demandEmpty(set, record);
  await outwaitDetours(set, plan);
  await demandDelivery(set, record);
  set.put({ ...record, state: 'removed' });
  await reconcile(set, { needed });
  await writeLayout(set, set.demand(record.number), wantedLayout(set));
}
