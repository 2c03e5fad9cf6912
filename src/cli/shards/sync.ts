/** Runs `holdfast shard sync`. */
import { copyConfig, demandEqualConfig, widenedBy } from '../../ops/shards/config-copy.js';
import { reconcile, staleShards } from '../../ops/shards/reconcile.js';
import { conflict } from '../../ops/shards/refusal.js';
import { nameOf, type Shard, type ShardSet } from '../../ops/shards/shard-set.js';
import { awaitEqualConfig } from '../../ops/shards/sync-wait.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { Commands } from '../../schema/commands.js';
import { print } from './changes.js';
import { noteMissed, operating } from './operating.js';

/** The source may simply have missed a revocation, and no shard can tell. */
async function demandNoWidening(set: ShardSet, source: Shard): Promise<void> {
  for (const shard of set.attached) {
    const records = await widenedBy(source, shard);
    if (records.length === 0) continue;
    throw conflict(
      `the configuration of ${nameOf(source)} would allow more in ${nameOf(shard)}: ` +
        `${records.join(', ')}. Nothing was changed. If that access was taken away on purpose, ` +
        'repeat that command; otherwise add --allow-widening',
    );
  }
}

/** Resolves with the number of changes in each shard that needed some. */
async function choose(
  input: CommandInput,
  set: ShardSet,
  source: Shard,
): Promise<Record<string, number>> {
  const changes: Record<string, number> = {};
  if (await awaitEqualConfig(set, set.attached)) return changes;
  if (!input.flag('allow-widening')) await demandNoWidening(set, source);
  for (const shard of set.attached) {
    const count = await copyConfig(set, source, shard, input.flag('dry-run'));
    if (count > 0) changes[nameOf(shard)] = count;
  }
  return changes;
}

export function sync(input: CommandInput): Promise<number> {
  const [from, isDryRun] = [input.text('config-from'), input.flag('dry-run')];
  return operating(input, async (set) => {
    const number = from === undefined ? null : set.named('--config-from', from).number;
    const source = number === null ? null : set.demandAttached(number);
    const stale = staleShards(set).map(nameOf);
    if (!isDryRun) await reconcile(set, { needed: [] });
    const rotated = input.flag('rotate-secrets') && set.shards.length > 0 ? set.attached : [];
    for (const { link } of isDryRun ? [] : rotated) await link.change(Commands.ShardRotate, {});
    if (source === null) await demandEqualConfig(set, set.attached);
    const changes = source === null ? {} : await choose(input, set, source);
    const missed = noteMissed(input, set);
    print(
      input,
      { updated: stale, config_changes: changes, missed, rotated: rotated.map(nameOf) },
      [
        stale.length === 0 ? 'the maps agree' : `the map was behind in ${stale.join(', ')}`,
        ...Object.entries(changes).map(
          ([name, count]) => `configuration changes in ${name}: ${count}`,
        ),
        ...rotated.map((shard) => `${nameOf(shard)} has a new secret for the other shards`),
      ],
    );
    return missed.length === 0 ? ExitCode.Ok : ExitCode.Unavailable;
  });
}
