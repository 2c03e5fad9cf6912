/**
 * Encodes the replies to hello, members, attach, lock reads, check and status. They contain no
 * lease ids, so reading a lock does not permit releasing it.
 */

import type { LockReading, RuleReading } from '../../core/locks/queries/lock-state.js';
import { OutcomeCode } from '../../schema/errors.js';
import { LOCK_ROW, RULE_ROW } from '../../schema/rows/lock-rows.js';
import type { OutBuffer } from '../msgpack/out-buffer.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';
import type { AuditRow } from './audit.js';
import { encodeFields } from './reply.js';
import { packPartial, packRow } from './rows.js';

/** A member as reported to clients. */
export interface MemberRow {
  readonly nodeId: number;
  /** `host:port` of its client port. */
  readonly address: string;
  readonly role: 'voter' | 'learner';
}

export interface HelloReply {
  /** Absent unless the caller's token expires. */
  readonly expiresInMs?: number | undefined;
  /** The protocol version spoken from now on. */
  readonly version: number;
  readonly featureLevel: number;
  readonly nodeId: number;
  /** 0 when this node knows no leader. */
  readonly leaderId: number;
  readonly term: number;
  readonly connectionKey?: string | undefined;
  readonly shardCount: number;
  readonly shard?: number | undefined;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly frameBytesMax: number;
  readonly members: readonly MemberRow[];
}

/** How fresh a read is. */
export interface ReadPoint {
  /** Cluster time of the last applied entry, ms. */
  readonly clusterTime: number;
  /** Last revision and log index that the answer includes. */
  readonly revision: number;
  readonly appliedIndex: number;
  /** A stale read: ms since this node last learnt a commit index; -1 for a linearizable one. */
  readonly ageMs: number;
}

function memberRows(members: readonly MemberRow[]): PackValue[] {
  return members.map((member) => [member.nodeId, member.address, member.role]);
}

/** The reply fields of hello, in the order of the schema. */
export function encodeHello(out: OutBuffer, correlation: number, hello: HelloReply): void {
  encodeFields(out, correlation, OutcomeCode.Ok, -1, [
    hello.version,
    hello.featureLevel,
    hello.nodeId,
    hello.leaderId,
    hello.shardCount,
    hello.clusterId,
    hello.frameBytesMax,
    memberRows(hello.members),
    hello.expiresInMs ?? null,
    hello.shard ?? null,
    hello.term,
    hello.connectionKey ?? null,
  ]);
}

/** leader_id, members, term */
export function encodeMembers(
  out: OutBuffer,
  correlation: number,
  leaderId: number,
  members: readonly MemberRow[],
  term: number,
): void {
  encodeFields(out, correlation, OutcomeCode.Ok, -1, [leaderId, memberRows(members), term]);
}

/** No fields. `clusterTime` is that of the last applied entry, ms. */
export function encodePong(out: OutBuffer, correlation: number, clusterTime: number): void {
  encodeFields(out, correlation, OutcomeCode.Ok, clusterTime, []);
}

/** deadline, ttl_ms, ended. `clusterTime` is that of the last applied entry, ms. */
export function encodeAttached(
  out: OutBuffer,
  correlation: number,
  clusterTime: number,
  deadline: number,
  ttlMs: number,
  hasEnded: boolean,
  isExpired = false,
): void {
  const fields = [deadline, ttlMs, hasEnded, ...(isExpired ? [true] : [])];
  encodeFields(out, correlation, OutcomeCode.Ok, clusterTime, fields);
}

/** A lock row for a list, which has no queue. */
export function listedLockRow(lock: LockReading): PackValue[] {
  return packPartial(LOCK_ROW, { ...lock, queue: null });
}

/**
 * lock|nil (a lock row with the queue after it), revision, applied_index, age_ms|nil, and the rule
 * where one disables the lock
 */
export function encodeLock(
  out: OutBuffer,
  correlation: number,
  lock: LockReading | null,
  point: ReadPoint,
  rule: RuleReading | null = null,
  grantsFrom = 0,
): void {
  const row = lock === null ? null : packRow(LOCK_ROW, lock);
  const fields = [row, ...pointFields(point)];
  const isInGrace = grantsFrom > point.clusterTime;
  if (rule !== null || isInGrace) fields.push(rule === null ? null : packRow(RULE_ROW, rule));
  if (isInGrace) fields.push(grantsFrom);
  encodeFields(out, correlation, OutcomeCode.Ok, point.clusterTime, fields);
}

function pointFields(point: ReadPoint): PackValue[] {
  return [point.revision, point.appliedIndex, point.ageMs < 0 ? null : point.ageMs];
}

/** locks, next_cursor|nil, revision, applied_index, age_ms|nil. `cursor`: null on the last page. */
export function encodeLockPage(
  out: OutBuffer,
  correlation: number,
  locks: readonly LockReading[],
  cursor: Uint8Array | null,
  point: ReadPoint,
): void {
  const rows = locks.map(listedLockRow);
  const next = cursor === null ? null : decodeText(cursor);
  const fields = [rows, next, ...pointFields(point)];
  encodeFields(out, correlation, OutcomeCode.Ok, point.clusterTime, fields);
}

/** verdict, token. `token` is a current holder's, or 0 if the lock is free. */
export function encodeCheck(
  out: OutBuffer,
  correlation: number,
  clusterTime: number,
  isCurrent: boolean,
  token: number,
): void {
  const fields = [isCurrent ? 'current' : 'stale', token];
  encodeFields(out, correlation, OutcomeCode.Ok, clusterTime, fields);
}

/** A node's status; the keys are in docs/reference/protocol.md. */
export interface StatusReply {
  readonly nodeId: number;
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  readonly term: number;
  /** 0 when this node knows no leader. */
  readonly leaderId: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly revision: number;
  readonly clusterTime: number;
  /** 32 hexadecimal digits, of the state at `appliedIndex`. */
  readonly digest: string;
  readonly featureLevel: number;
  readonly members: readonly MemberRow[];
  /** Node id and `host:port` of each member's peer port. */
  readonly peers: readonly (readonly [number, string])[];
  /** Counters and gauges by name. */
  readonly counters: { readonly [name: string]: number };
  readonly transport?: TransportStatus | undefined;
}

/** How a node is protected. Its fields are part of the status under these names. */
export interface TransportStatus {
  /** `off` without certificates, and `optional` while plain text is accepted too. */
  readonly tls: 'off' | 'optional' | 'required';
  /** ISO 8601; null without certificates. */
  readonly certificate_expires: string | null;
  /** True if that certificate, or a CA of its chain, has expired. */
  readonly certificate_expired: boolean;
  readonly plain_text_connections: number;
  /** True if the node encrypts its data directory. */
  readonly encrypted: boolean;
  /** Sentences for the operator. */
  readonly warnings: readonly string[];
}

/** The reply's only field is a map. */
export function encodeStatus(out: OutBuffer, correlation: number, status: StatusReply): void {
  const map = {
    node_id: status.nodeId,
    role: status.role,
    term: status.term,
    leader_id: status.leaderId,
    applied_index: status.appliedIndex,
    commit_index: status.commitIndex,
    revision: status.revision,
    cluster_time: status.clusterTime,
    digest: status.digest,
    feature_level: status.featureLevel,
    members: memberRows(status.members),
    counters: status.counters,
    peers: status.peers,
    ...status.transport,
  };
  encodeFields(out, correlation, OutcomeCode.Ok, status.clusterTime, [map]);
}

/** A page of the audit stream. */
export interface AuditPage {
  readonly rows: readonly AuditRow[];
  /** The first revision that the page does not cover. */
  readonly next: number;
  /** The oldest revision that this node retains. */
  readonly oldest: number;
  /** The last revision that this node has applied. */
  readonly revision: number;
  /** The events after the page, as far as this node has applied them since it started. */
  readonly eventsLeft: number;
}

/** events, next_revision, oldest_revision, revision, cluster_id */
export function encodeAuditPage(
  out: OutBuffer,
  correlation: number,
  clusterTime: number,
  page: AuditPage,
  clusterId: Uint8Array,
): void {
  const fields = [page.rows, page.next, page.oldest, page.revision, clusterId, page.eventsLeft];
  encodeFields(out, correlation, OutcomeCode.Ok, clusterTime, fields);
}
