/** Formats the result of `holdfast verify --folder`, as text and as JSON. */

import { hexOf } from '../../collections/bytes.js';
import type { ChainReport, DirectoryReport } from '../../storage/scrub/directory-check.js';
import { FAULT_ROWS, type ScrubFault } from '../../storage/scrub/fault.js';
import type { StatePoint } from '../../storage/scrub/replay-check.js';
import { counted, formatSize } from '../../views/format.js';
import { withManualPaths } from '../terminal/manual.js';

export interface DirectoryEncryption {
  /** The fingerprint of the master key. */
  readonly fingerprint: string;
  readonly plainFiles: readonly string[];
}

function encryptionLines(encryption: DirectoryEncryption | null): string[] {
  if (encryption === null) return ['encrypted  no'];
  const { fingerprint, plainFiles } = encryption;
  const lines = [`encrypted  with the key ${fingerprint}; ${plainFiles.length} plain files remain`];
  if (plainFiles.length === 0) return lines;
  const advice = '  do: start the node, which encrypts its own files; delete those in damaged-N';
  return [...lines, ...plainFiles.map((file) => `plain: ${file}`), advice];
}

/** True if the check found no faults. */
export function isSound({ faults, faultsLeftOut }: DirectoryReport): boolean {
  return faults.length + faultsLeftOut === 0;
}

function describeSegments({ first, last, segments }: ChainReport): string {
  if (segments === 0) return 'none';
  const range = last < first ? `nothing from ${first} on` : `${first} to ${last}`;
  return `${range}, ${counted(segments, 'segment')}`;
}

function faultLines({ kind, file, index, found }: ScrubFault): string[] {
  const { means, remedy, section } = FAULT_ROWS[kind];
  const location = index === 0 ? file : `${file}: index ${index}`;
  return [
    `${kind}: ${location}: ${found}`,
    `  means: ${means}`,
    withManualPaths(`  do: ${remedy} (docs/operations/runbooks.md, ${section})`),
  ];
}

function stateLines({ replay, committedIndex, log }: DirectoryReport): string[] {
  if (replay === null) return [];
  const { end, isCut, compared } = replay;
  const { index, term, revision, digest } = end;
  const lines = [`state      index ${index}, term ${term}, revision ${revision}, digest ${digest}`];
  if (isCut) lines.push(`           the entries after it, up to ${log.last}, cannot be applied`);
  if (committedIndex < index) {
    lines.push(`           known to be committed here: up to ${committedIndex}`);
  }
  const indexes = compared.length === 0 ? 'none' : compared.join(', ');
  lines.push(`compared   snapshots that match a replay of the log: ${indexes}`);
  return lines;
}

export function directoryLines(
  report: DirectoryReport,
  encryption: DirectoryEncryption | null = null,
): string[] {
  const { identity, log, history, snapshots, bytes, faults, faultsLeftOut, remarks } = report;
  const { state, bootstrapRecord } = identity;
  const lines: string[] = [];
  if (state !== null) {
    const { nodeId, term, diskId } = state;
    lines.push(`node       ${nodeId}, in term ${term}, disk ${hexOf(diskId)}`);
  }
  if (bootstrapRecord !== null) lines.push(`cluster    ${hexOf(bootstrapRecord.clusterId)}`);
  lines.push(`log        ${describeSegments(log)}`, `history    ${describeSegments(history)}`);
  lines.push(`snapshots  ${snapshots.length === 0 ? 'none' : snapshots.join(', ')}`);
  lines.push(...stateLines(report), ...encryptionLines(encryption));
  lines.push(`read       ${formatSize(bytes)}`);
  for (const remark of remarks) lines.push(`remark: ${remark}`);
  for (const fault of faults) lines.push(...faultLines(fault));
  if (faultsLeftOut > 0) lines.push(`and ${faultsLeftOut} more`);
  lines.push(isSound(report) ? 'no fault' : counted(faults.length + faultsLeftOut, 'fault'));
  return lines;
}

function pointJson(point: StatePoint | null): unknown {
  if (point === null) return null;
  const { index, term, revision, clusterTimeMs, digest } = point;
  return { index, term, revision, cluster_time: clusterTimeMs, digest };
}

export function directoryJson(
  directory: string,
  report: DirectoryReport,
  encryption: DirectoryEncryption | null = null,
): Record<string, unknown> {
  const { identity, log, history, snapshots, replay } = report;
  const { state, bootstrapRecord } = identity;
  return {
    folder: directory,
    sound: isSound(report),
    node_id: state?.nodeId ?? null,
    disk_id: state === null ? null : hexOf(state.diskId),
    cluster_id: bootstrapRecord === null ? null : hexOf(bootstrapRecord.clusterId),
    term: state?.term ?? null,
    voted_for: state?.votedFor ?? null,
    log,
    history,
    snapshots,
    committed_index: report.committedIndex,
    replayed_from: replay?.from ?? null,
    state: pointJson(replay?.end ?? null),
    committed_state: pointJson(replay?.committed ?? null),
    cut: replay?.isCut ?? null,
    compared_snapshots: replay?.compared ?? [],
    bytes: report.bytes,
    key_fingerprint: encryption?.fingerprint ?? null,
    unencrypted_files: encryption?.plainFiles ?? null,
    faults: report.faults.map((fault) => ({ ...fault, ...FAULT_ROWS[fault.kind] })),
    faults_left_out: report.faultsLeftOut,
    remarks: report.remarks,
  };
}
