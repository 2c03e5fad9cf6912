/**
 * The membership record, as stored in the log and in snapshots. The disk format is a canonical
 * MessagePack array, and it must never change.
 */
import {
  ADDRESS_BYTES_MAX,
  ID_BYTES,
  MEMBERS_BYTES_MAX,
  MEMBERS_MAX,
  NODE_ID_MAX,
  ZONE_BYTES_MAX,
} from '../../limits.js';
import { OutBuffer } from '../msgpack/out-buffer.js';
import { unpackValue } from '../msgpack/values.js';
import { type PackValue, writeValue } from '../msgpack/writer.js';

/** Version of the record itself. */
export const MEMBERS_FORMAT = 1;

export interface MemberRecord {
  /** 1 … NODE_ID_MAX. */
  readonly nodeId: number;
  /** ID_BYTES random bytes that the data directory got when it was made. */
  readonly diskId: Uint8Array;
  /** `host:port` for other nodes and for clients. */
  readonly peer: string;
  readonly client: string;
  /** Failure domain, null when not labelled. */
  readonly zone: string | null;
  /** It receives the log and does not vote (thesis §4.2.1). */
  readonly isLearner: boolean;
}

/** [node id, disk id, peer, client, zone], followed by true for a learner. */
export function memberRow(member: MemberRecord): PackValue {
  const { nodeId, diskId, peer, client, zone, isLearner } = member;
  const row: PackValue[] = [nodeId, diskId, peer, client, zone];
  return isLearner ? [...row, true] : row;
}

/** The bytes of a record: [format, rows by ascending node id]. */
export function encodeMembers(members: readonly MemberRecord[]): Uint8Array {
  const sorted = [...members].sort((left, right) => left.nodeId - right.nodeId);
  const out = new OutBuffer();
  writeValue(out, [MEMBERS_FORMAT, sorted.map(memberRow)]);
  return out.take().slice();
}

/** The members in `bytes`, or an error message. */
export function decodeMembers(bytes: Uint8Array): MemberRecord[] | string {
  if (bytes.length > MEMBERS_BYTES_MAX) return `is larger than ${MEMBERS_BYTES_MAX} bytes`;
  const value = unpackValue(bytes, 0, bytes.length);
  if (!Array.isArray(value) || value.length !== 2) return 'is not a membership record';
  if (value[0] !== MEMBERS_FORMAT) return `has format ${value[0]}, wanted ${MEMBERS_FORMAT}`;
  const members = membersOf(value[1]);
  if (typeof members === 'string') return members;
  return isSameBytes(encodeMembers(members), bytes) ? members : 'is not in canonical form';
}

/** Decodes member rows, which the bootstrap record uses too. */
export function membersOf(value: unknown): MemberRecord[] | string {
  if (!Array.isArray(value) || value.length === 0) return 'has no members';
  if (value.length > MEMBERS_MAX) return `has ${value.length} members, at most ${MEMBERS_MAX}`;
  const members: MemberRecord[] = [];
  let before = 0;
  for (const row of value) {
    const member = memberOf(row);
    if (member === null) return `has a member ${members.length + 1} that is malformed`;
    if (member.nodeId <= before) return `names node ${member.nodeId} out of order or twice`;
    if (members.some((other) => isSameBytes(other.diskId, member.diskId))) {
      return `gives node ${member.nodeId} the disk id of another member`;
    }
    before = member.nodeId;
    members.push(member);
  }
  return members;
}

function memberOf(row: unknown): MemberRecord | null {
  if (!Array.isArray(row) || row.length < 5 || row.length > 6) return null;
  const [nodeId, diskId, peer, client, zone, learner = false]: readonly unknown[] = row;
  if (row.length === 6 && learner !== true) return null;
  if (!isWhole(nodeId, 1, NODE_ID_MAX) || !isId(diskId)) return null;
  if (!isText(peer, ADDRESS_BYTES_MAX) || !isText(client, ADDRESS_BYTES_MAX)) return null;
  if (zone !== null && !isText(zone, ZONE_BYTES_MAX)) return null;
  return { nodeId, diskId, peer, client, zone, isLearner: learner === true };
}

export function isWhole(value: unknown, least: number, greatest: number): value is number {
  return Number.isSafeInteger(value) && Number(value) >= least && Number(value) <= greatest;
}

export function isId(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array && value.length === ID_BYTES;
}

export function isText(value: unknown, bytesMax: number): value is string {
  return typeof value === 'string' && value.length > 0 && value.length <= bytesMax;
}

export function isSameBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
}
