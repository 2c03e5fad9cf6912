/** Formats the result of checking a backup, as text and as JSON. */

import path from 'node:path';
import { MS_PER_S } from '../../collections/units.js';
import { liveShards, shardNumbered } from '../../schema/shards/layout.js';
import type { BackupReport } from '../../storage/backup/backup-directory.js';
import { BACKUP_FORMAT, type BackupRecord } from '../../storage/backup/backup-record.js';
import { counted, formatSize } from '../../views/format.js';
import type { Placement } from '../recovery/taken-addresses.js';
import { ExitCode } from '../terminal/exit-codes.js';

export function recordJson(record: BackupRecord): Record<string, unknown> {
  return {
    cluster_id: record.clusterId,
    index: record.index,
    term: record.term,
    revision: record.revision,
    cluster_time: record.clusterTimeMs,
    digest: record.digest,
    bytes: record.bytes,
    node_id: record.nodeId,
    version: record.version,
    taken_at: record.takenAt,
    key_fingerprint: record.keyFingerprint ?? null,
  };
}

export function recordLines(record: BackupRecord): string[] {
  const { clusterId, index, term, revision, digest, bytes, chunks, nodeId, takenAt } = record;
  const { keyFingerprint } = record;
  const taken = new Date(takenAt * MS_PER_S).toISOString();
  return [
    `cluster    ${clusterId}, by node ${nodeId}, ${taken}, saved by holdfast ${record.version}`,
    `state      index ${index}, term ${term}, revision ${revision}, digest ${digest}`,
    `size       ${formatSize(bytes)} in ${counted(chunks, 'chunk')}`,
    ...(keyFingerprint === undefined ? [] : [`encrypted  with the key ${keyFingerprint}`]),
  ];
}

/** The shards that the state of this one does not contain. */
export function otherShards(placement: Placement): string[] {
  const others = liveShards(placement).filter(({ number }) => number !== placement.self);
  return others.map(({ name }) => name);
}

/** The name of the shard that a state belongs to. Undefined without shards. */
export function shardOf(placement: Placement | undefined): string | undefined {
  return placement && shardNumbered(placement, placement.self)?.name;
}

export function exitCodeFor({ newerFormat, faults }: BackupReport): number {
  if (newerFormat > 0) return ExitCode.Configuration;
  return faults.length === 0 ? ExitCode.Ok : ExitCode.Disk;
}

export function backupJson(directory: string, report: BackupReport): Record<string, unknown> {
  const { record, faults, newerFormat, machine } = report;
  const shard = shardOf(machine?.shards);
  return {
    backup: directory,
    ...(shard && { shard }),
    sound: faults.length === 0,
    ...(record === null ? {} : recordJson(record)),
    newer_format: newerFormat === 0 ? null : newerFormat,
    ...(machine === null ? {} : { feature_level: machine.featureLevel, counts: machine.counts }),
    faults: faults.map(({ file, found }) => ({ file, found })),
    ignored: report.ignored,
  };
}

/** @param isAlone false if the backups of the other shards are checked with this one */
export function backupLines(directory: string, report: BackupReport, isAlone = true): string[] {
  const { record, faults, newerFormat, machine } = report;
  if (newerFormat > 0) {
    return [
      `${directory} has format ${newerFormat}, this build knows ${BACKUP_FORMAT}`,
      '  do: verify and restore it with the release that made it, or a newer one',
    ];
  }
  const lines = record === null ? [] : recordLines(record);
  if (machine !== null) {
    const [shard, others] = [shardOf(machine.shards), isAlone ? otherShards(machine.shards) : []];
    const lacks = others.length > 0 ? `; this backup does not contain ${others.join(', ')}` : '';
    if (shard !== undefined) lines.unshift(`shard      ${shard}${lacks}`);
    const { locks, leases, sessions } = machine.counts;
    lines.push(
      `format     feature level ${machine.featureLevel}`,
      `holds      ${counted(locks, 'name')} with their tokens, ${counted(leases, 'lease')}, ` +
        counted(sessions, 'session'),
    );
  }
  for (const name of report.ignored) {
    lines.push(`ignored: ${JSON.stringify(name)} is not part of the backup`);
  }
  for (const { file, found } of faults) lines.push(`damaged: ${path.normalize(file)}: ${found}`);
  if (faults.length > 0) lines.push('  do: take another backup; this one cannot be restored');
  lines.push(faults.length === 0 ? 'no fault' : counted(faults.length, 'fault'));
  return lines;
}
