/** Converts membership records to Raft's voter and learner ids. */
import { assert } from '../../collections/assert.js';
import { Command } from '../../core/locks/command.js';
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { MembersReading } from '../../core/locks/machine-state.js';
import type { Members } from '../../core/raft/members.js';
import { CommandKind } from '../../schema/commands.js';
import { decodeOperation } from '../../wire/client/operation.js';
import { EntryReader } from '../../wire/disk/entry.js';
import {
  decodeMembers,
  isSameBytes,
  type MemberRecord,
} from '../../wire/disk/membership-record.js';

/** This node's identity. A record with its id but another disk is that of a replaced node. */
export interface OwnName {
  readonly nodeId: number;
  readonly diskId: Uint8Array;
}

/** The members as of a committed entry or the bootstrap record. */
export interface CommittedMembers {
  readonly members: readonly MemberRecord[];
  /** Index of the entry; 0 for the bootstrap record. */
  readonly membersIndex: number;
}

/** Raft's members, with the records they came from. */
export interface KnownMembers extends Members {
  readonly records: readonly MemberRecord[];
}

export function knownMembers(records: readonly MemberRecord[], own: OwnName): KnownMembers {
  const isOther = ({ nodeId, diskId }: MemberRecord): boolean =>
    nodeId !== own.nodeId || isSameBytes(diskId, own.diskId);
  const idsOf = (isLearner: boolean): number[] =>
    records
      .filter((member) => member.isLearner === isLearner && isOther(member))
      .map(({ nodeId }) => nodeId);
  return { voters: idsOf(false), learners: idsOf(true), records };
}

function recordsIn(bytes: Uint8Array): MemberRecord[] {
  const members = decodeMembers(bytes);
  assert(typeof members !== 'string', `members: a committed record ${members}`);
  return members;
}

/** The members after a membership entry; it was checked before it came to the log. */
export function membersInEntry(data: Uint8Array, own: OwnName): KnownMembers {
  const reader = new EntryReader();
  const command = new Command();
  assert(reader.open(data) && reader.next(), 'members: the entry has an operation');
  const fault = decodeOperation(data, reader.start, reader.end, command);
  const isChange = fault === 0 && command.kind === CommandKind.ChangeMembers;
  assert(isChange, 'members: the operation is a membership change');
  const { membersOffset: from, membersBytes } = command;
  return knownMembers(recordsIn(data.subarray(from, from + membersBytes)), own);
}

/** The members stored in a state; null if it has had no membership change. */
export function membersOfState(reading: MembersReading | null, own: OwnName): KnownMembers | null {
  return reading === null ? null : knownMembers(recordsIn(reading.record), own);
}

/** The newest committed members, as sent to a joining node. */
export function committedMembers(
  machine: LockMachine,
  { members, membersIndex }: CommittedMembers,
): CommittedMembers {
  const reading = machine.members;
  if (reading === null || reading.index < membersIndex) return { members, membersIndex };
  return { members: recordsIn(reading.record), membersIndex: reading.index };
}
