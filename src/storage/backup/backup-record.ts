/**
 * The format of BACKUP.json. A file is valid only if it re-encodes to the same bytes. Raise
 * BACKUP_FORMAT whenever an older version could not read some part of a backup.
 */
import { crc32 } from 'node:zlib';

export const BACKUP_FILE = 'BACKUP.json';
/** The newest format. It adds encryption, and a plain backup keeps format 1. */
export const BACKUP_FORMAT = 2;
const FORMAT_PLAIN = 1;

export interface BackupMember {
  readonly nodeId: number;
  readonly peer: string;
  readonly client: string;
}

export interface BackupRecord {
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly clusterTimeMs: number;
  readonly digest: string;
  readonly chunks: number;
  /** Bytes of the chunks. */
  readonly bytes: number;
  /** The node that supplied the snapshot, and the members at that time. */
  readonly nodeId: number;
  readonly members: readonly BackupMember[];
  /** The product version, and the Unix time in s at which the backup began. */
  readonly version: string;
  readonly takenAt: number;
  /** The fingerprint of the master key; absent in a plain backup. */
  readonly keyFingerprint?: string;
}

/** Why decoding failed: a newer format, or a description of the damage. */
export type BackupTextFault = { readonly newer: number } | { readonly found: string };

function fieldsOf(record: BackupRecord): Record<string, unknown> {
  const { keyFingerprint } = record;
  return {
    format: keyFingerprint === undefined ? FORMAT_PLAIN : BACKUP_FORMAT,
    cluster_id: record.clusterId,
    index: record.index,
    term: record.term,
    revision: record.revision,
    cluster_time: record.clusterTimeMs,
    digest: record.digest,
    chunks: record.chunks,
    bytes: record.bytes,
    node_id: record.nodeId,
    members: record.members.map(({ nodeId, peer, client }) => {
      return { node_id: nodeId, peer, client };
    }),
    version: record.version,
    taken_at: record.takenAt,
    ...(keyFingerprint === undefined ? {} : { key_fingerprint: keyFingerprint }),
  };
}

export function encodeBackup(record: BackupRecord): string {
  const fields = fieldsOf(record);
  const crc = crc32(JSON.stringify(fields));
  return `${JSON.stringify({ ...fields, crc32: crc }, null, 2)}\n`;
}

export function decodeBackup(text: string): BackupRecord | BackupTextFault {
  const fields = parse(text);
  if (fields === null) return { found: 'is not a JSON object' };
  const { format } = fields;
  if (!isWhole(format) || format < 1) return { found: 'has no format' };
  if (format > BACKUP_FORMAT) return { newer: format };
  const record = recordOf(fields);
  if (record === null) return { found: 'lacks a field, or one is malformed' };
  return encodeBackup(record) === text ? record : { found: 'has a wrong checksum' };
}

function parse(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? { ...value } : null;
  } catch {
    return null; // the caller reports it, with the file name
  }
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

const NUMBERS = [
  'index',
  'term',
  'revision',
  'cluster_time',
  'chunks',
  'bytes',
  'node_id',
  'taken_at',
] as const;
const TEXTS = ['cluster_id', 'digest', 'version'] as const;

function recordOf(fields: Readonly<Record<string, unknown>>): BackupRecord | null {
  if (!NUMBERS.every((name) => isWhole(fields[name]))) return null;
  if (!TEXTS.every((name) => typeof fields[name] === 'string')) return null;
  const members = membersOf(fields['members']);
  if (members === null) return null;
  const { key_fingerprint: keyFingerprint } = fields;
  const numberAt = (name: (typeof NUMBERS)[number]) => Number(fields[name]);
  const textAt = (name: (typeof TEXTS)[number]) => String(fields[name]);
  return {
    clusterId: textAt('cluster_id'),
    index: numberAt('index'),
    term: numberAt('term'),
    revision: numberAt('revision'),
    clusterTimeMs: numberAt('cluster_time'),
    digest: textAt('digest'),
    chunks: numberAt('chunks'),
    bytes: numberAt('bytes'),
    nodeId: numberAt('node_id'),
    members,
    version: textAt('version'),
    takenAt: numberAt('taken_at'),
    ...(typeof keyFingerprint === 'string' ? { keyFingerprint } : {}),
  };
}

function membersOf(value: unknown): BackupMember[] | null {
  if (!Array.isArray(value)) return null;
  const members: BackupMember[] = [];
  for (const row of value as readonly unknown[]) {
    if (typeof row !== 'object' || row === null) return null;
    const { node_id: nodeId, peer, client } = row as Readonly<Record<string, unknown>>;
    if (!isWhole(nodeId) || typeof peer !== 'string' || typeof client !== 'string') return null;
    members.push({ nodeId, peer, client });
  }
  return members;
}
