/** Takes and verifies a backup of all shards. */
import fs from 'node:fs';
import path from 'node:path';
import { messageOf } from '../../collections/error-message.js';
import { markAsSet } from '../../ops/recovery/backup-set.js';
import { isDiskFailure, writeWhole } from '../../ops/recovery/whole-directory.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { backupJson, backupLines, exitCodeFor } from '../../ops/verify/backup-report.js';
import {
  type Layout,
  liveShards,
  mergeRecords,
  type ShardRecord,
  shardName,
  shardNumbered,
  withShard,
} from '../../schema/shards/layout.js';
import { checkBackup } from '../../storage/backup/backup-directory.js';
import type { MasterKeys } from '../../storage/encryption/master-key.js';
import { UNFINISHED_MARK } from '../../storage/log/directories.js';
import { syncDirectory } from '../../storage/sync-directory.js';
import type { ShardMap } from '../../wire/client/shard-map.js';
import { inputFor } from './selection.js';

type Shards = Pick<Layout, 'shards'>;

/** What the backup of one shard has written. */
export interface Saved {
  readonly json: object;
  readonly lines: readonly string[];
  readonly layout: Shards;
}

/** Adds the shards that only `other` knows, and those that it knows to be removed. */
function union(known: Shards, other: Shards): Shards {
  let { shards } = known;
  for (const record of other.shards) {
    const own = shardNumbered(known, record.number) ?? record;
    shards = withShard(shards, { ...own, state: (mergeRecords(own, record) ?? own).state });
  }
  return { shards };
}

/**
 * Saves every shard that `map` or any saved state knows, and gives `to` its name last. If some
 * shard fails, the others are kept under another name, and the result rejects with that failure.
 */
export async function backUpShards(
  input: CommandInput,
  map: ShardMap,
  to: string,
  save: (input: CommandInput, to: string) => Promise<Saved>,
): Promise<(Saved & { readonly shard: string })[]> {
  const saved: (Saved & { readonly shard: string })[] = [];
  const failures = new Map<number, unknown>();
  const tried = new Set<number>();
  let layout: Shards = map;
  const next = (): ShardRecord | undefined =>
    liveShards(layout).find(({ number }) => !tried.has(number));
  await writeWhole(to, async (draft) => {
    markAsSet(draft);
    for (let shard = next(); shard !== undefined; shard = next()) {
      const { number, name } = shard;
      tried.add(number);
      try {
        const one = await save(await inputFor(input, layout, shard), path.join(draft, name));
        saved.push({ ...one, shard: name });
        layout = union(layout, one.layout);
      } catch (error) {
        failures.set(number, error);
        // The other shards would go to the same disk.
        if (isDiskFailure(error)) break;
      }
    }
    const lacking = liveShards(layout).filter(({ number }) => failures.has(number));
    if (lacking[0] === undefined) return draft;
    for (const { number, name } of lacking) {
      input.output.note(
        `there is no backup of the shard ${name}: ${messageOf(failures.get(number))}`,
      );
    }
    if (saved.length > 0) {
      // A rename needs no room on the disk, and the draft's random suffix keeps the name unique.
      const at = draft.lastIndexOf(UNFINISHED_MARK);
      const partial = draft.slice(0, at) + draft.slice(at).replace(UNFINISHED_MARK, '.partial-');
      fs.renameSync(draft, partial);
      syncDirectory(path.dirname(partial));
      input.output.note(`${partial} has only ${saved.map(({ shard }) => shard).join(', ')}`);
    }
    throw [...failures.values()].find(isDiskFailure) ?? failures.get(lacking[0].number);
  });
  return saved;
}

/** Checks the backups with these `names`, and that each shard which they know has its own. */
export function verifyShards(
  { output }: CommandInput,
  directory: string,
  names: readonly string[],
  masterKeys: MasterKeys | null,
): number {
  let layout: Shards = { shards: [] };
  const parts = names.map((name) => {
    const backup = path.join(directory, name);
    const report = checkBackup(backup, masterKeys, output.onProgress);
    const placement = report.machine?.shards;
    if (placement !== undefined) layout = union(layout, placement);
    return {
      name,
      isOwn: placement === undefined || shardName(placement, placement.self) === name,
      json: { shard: name, ...backupJson(backup, report) },
      lines: backupLines(backup, report, false),
      status: exitCodeFor(report),
    };
  });
  const wanted = liveShards(layout).map(({ name }) => name);
  const missing = wanted.filter((name) => !parts.some((part) => part.name === name && part.isOwn));
  const statuses = parts.map(({ status }) => status).filter((status) => status !== ExitCode.Ok);
  if (missing.length > 0) statuses.push(ExitCode.Disk);
  const sound = statuses.length === 0;
  output.result({ backup: directory, sound, shards: parts.map(({ json }) => json), missing }, [
    ...parts.flatMap(({ name, lines }) => [`backup     ${name}`, ...lines, '']),
    ...missing.map((name) => `missing: there is no backup of the shard ${name}`),
    sound ? `no fault in any of ${names.join(', ')}` : 'not every shard has a sound backup',
  ]);
  return sound ? ExitCode.Ok : Math.min(...statuses);
}
