/** A request to change the membership, and the operation that the leader logs for it. */
import { Commands } from '../../schema/commands.js';
import { MembersAction } from '../../schema/events.js';
import type { FlatQuery } from '../../schema/layouts.js';
import { OutBuffer } from '../msgpack/out-buffer.js';
import { decodeText } from '../msgpack/utf8.js';
import { writeValue } from '../msgpack/writer.js';
import { operationOf } from './encode.js';
import { idOf } from './rows.js';

interface MemberChange {
  readonly action: MembersAction;
  readonly nodeId: number;
  readonly actor: Uint8Array;
  readonly reason: Uint8Array;
}

/** The disk id and the addresses are empty unless a node is added. */
export interface MemberQuery extends MemberChange {
  readonly diskId: Uint8Array;
  readonly peer: string;
  readonly client: string;
  readonly zone: string | null;
}

export interface MembersChange extends MemberChange {
  /** The encoded membership record after the change. */
  readonly record: Uint8Array;
}

/** Returns the name of a field that is missing, or that only an addition may have. */
export function memberQueryOf(query: FlatQuery): MemberQuery | string {
  const { action, nodeId, actor, reason, diskId0, diskId1, diskId2, diskId3 } = query;
  const isAdded = action === MembersAction.Added;
  if (query.hasDiskId !== isAdded) return 'disk_id';
  if (query.peerOffset >= 0 !== isAdded) return 'peer';
  if (query.clientOffset >= 0 !== isAdded) return 'client';
  if (query.zoneOffset >= 0 && !isAdded) return 'zone';
  return {
    action: action as MembersAction,
    nodeId,
    diskId: isAdded ? idOf(diskId0, diskId1, diskId2, diskId3) : new Uint8Array(0),
    peer: decodeText(query.peer),
    client: decodeText(query.client),
    zone: query.zoneOffset < 0 ? null : decodeText(query.zone),
    actor,
    reason,
  };
}

/** The bytes of a change_members operation. */
export function encodeMembersChange({ record, ...change }: MembersChange): Uint8Array {
  const out = new OutBuffer();
  writeValue(out, operationOf(Commands.ChangeMembers, { members: record, ...change }));
  return out.take().slice();
}
