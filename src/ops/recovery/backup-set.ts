/** A backup of all shards: a directory that holds an ordinary backup under each shard's name. */

import fs from 'node:fs';
import path from 'node:path';
import { SHARD_NAME } from '../../schema/shards/layout.js';
import { isBackup, readBackupFile } from '../../storage/backup/backup-directory.js';
import type { BackupRecord } from '../../storage/backup/backup-record.js';
import { syncDirectory } from '../../storage/sync-directory.js';
import { OptionError } from '../terminal/option-error.js';

/** This empty file tells such a directory from one that merely contains several backups. */
export const SET_FILE = 'ALL-SHARDS';

export function markAsSet(directory: string): void {
  fs.writeFileSync(path.join(directory, SET_FILE), '');
  syncDirectory(directory);
}

/** The names of the backups in `directory`. Empty unless it is a backup of all shards. */
export function shardsSavedIn(directory: string): string[] {
  if (!fs.existsSync(path.join(directory, SET_FILE))) return [];
  const isSaved = (name: string) => SHARD_NAME.test(name) && isBackup(path.join(directory, name));
  return fs.readdirSync(directory).filter(isSaved).sort();
}

/** The backup that `--from` and `--shard` mean. Throws OptionError. */
export function backupFor(from: string, shard: string | undefined): string {
  const saved = shardsSavedIn(from);
  const [first] = saved;
  if (first === undefined) return from;
  if (shard === undefined) {
    throw new OptionError('--shard', `is required: ${from} has the backups ${saved.join(', ')}`);
  }
  if (saved.includes(shard)) return path.join(from, shard);
  const other = `Another shard’s backup will do: --from ${path.join(from, first)}`;
  throw new OptionError('--shard', `${from} has no backup of '${shard}'. ${other}`);
}

/** The intact records of the backups of these shards that lie beside `backup`. */
export function recordsBeside(backup: string, names: readonly string[]): BackupRecord[] {
  return names.flatMap((name) => {
    const beside = path.resolve(backup, '..', name);
    if (!isBackup(beside)) return [];
    const record = readBackupFile(beside);
    return 'clusterId' in record ? [record] : [];
  });
}
