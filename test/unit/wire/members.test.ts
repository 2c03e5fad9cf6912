/** The membership record, the operation that carries it, and what an operator asks. */

import t from 'tap';
import { Command } from '../../../src/core/locks/command.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { MembersAction } from '../../../src/schema/events.js';
import { Fault, faultOf as faultNamed } from '../../../src/schema/faults.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { encodeMembersChange } from '../../../src/wire/client/member-query.js';
import { decodeOperation } from '../../../src/wire/client/operation.js';
import { decodeQuery, Query } from '../../../src/wire/client/query.js';
import { decodeBootstrap, encodeBootstrap } from '../../../src/wire/disk/bootstrap-record.js';
import {
  decodeMembers,
  encodeMembers,
  type MemberRecord,
} from '../../../src/wire/disk/membership-record.js';
import { bitFlips, packOurs } from './oracle.js';

const text = new TextEncoder();

function member(nodeId: number, isLearner = false): MemberRecord {
  const addresses = { peer: `10.0.0.${nodeId}:7600`, client: `10.0.0.${nodeId}:7400` };
  const diskId = new Uint8Array(16).fill(nodeId);
  return { nodeId, diskId, ...addresses, zone: nodeId === 2 ? 'zone-b' : null, isLearner };
}

const MEMBERS = [member(1), member(2), member(6, true)];

t.test('a record is read as it was written, and written in one way', async (t) => {
  const bytes = encodeMembers(MEMBERS);
  t.same(decodeMembers(bytes), MEMBERS);
  t.same(encodeMembers([...MEMBERS].reverse()), bytes);
  for (const flipped of bitFlips(bytes)) {
    const read = decodeMembers(flipped);
    if (typeof read !== 'string') t.same(encodeMembers(read), flipped);
  }
  for (let length = 0; length < bytes.length; length += 1) {
    t.type(decodeMembers(bytes.subarray(0, length)), 'string', `${length} bytes`);
  }
});

t.test('an invalid membership record is refused with a reason', async (t) => {
  const cases: [readonly MemberRecord[], RegExp][] = [
    [[], /has no members/],
    [
      [member(1), { ...member(2), diskId: member(1).diskId }],
      /gives node 2 the disk id of another/,
    ],
    [[member(1), member(1)], /names node 1 out of order or twice/],
    [[{ ...member(1), peer: '' }], /has a member 1 that is malformed/],
    [[{ ...member(1), nodeId: 70_000 }], /has a member 1 that is malformed/],
    [Array.from({ length: 10 }, (_, at) => member(at + 1)), /has 10 members, at most 9/],
  ];
  for (const [members, words] of cases)
    t.match(String(decodeMembers(encodeMembers(members))), words);
});

t.test('a joining node’s bootstrap record has the members and their index', async (t) => {
  const clusterId = new Uint8Array(16).fill(0xc1);
  const rest = { clusterId, settings: defaultSettings(), featureLevel: 1 };
  const joined = { ...rest, members: MEMBERS, membersIndex: 812 };
  t.same(decodeBootstrap(encodeBootstrap(joined)), joined);
  const bootstrapped = { ...rest, members: [member(1)], membersIndex: 0 };
  t.equal(
    encodeBootstrap(bootstrapped)[0],
    0x95,
    'that of a bootstrap has the layout that it always had',
  );
});

t.test('change_members is read as it was written, and nothing less', async (t) => {
  const record = encodeMembers(MEMBERS);
  const change = {
    record,
    action: MembersAction.Promoted,
    nodeId: 6,
    actor: text.encode('ops'),
    reason: text.encode('a sixth'),
  };
  const bytes = encodeMembersChange(change);
  const command = new Command();
  t.equal(decodeOperation(bytes, 0, bytes.length, command), Fault.None);
  t.equal(command.kind, CommandKind.ChangeMembers);
  const { membersOffset: from, membersBytes } = command;
  t.same(bytes.subarray(from, from + membersBytes), record);
  t.same([command.action, command.nodeId], [MembersAction.Promoted, 6]);
  const wrong: [object, number][] = [
    [{ action: 0 }, faultNamed('action')],
    [{ action: 4 }, faultNamed('action')],
    [{ nodeId: 0 }, faultNamed('node_id')],
    [{ record: new Uint8Array(0) }, faultNamed('members')],
    [{ record: new Uint8Array(9_000) }, faultNamed('members')],
  ];
  for (const [fields, fault] of wrong) {
    const other = encodeMembersChange({ ...change, ...fields });
    t.equal(decodeOperation(other, 0, other.length, command), fault);
  }
});

const DISK = new Uint8Array(16).fill(6);
const ADD: readonly unknown[] = [
  MembersAction.Added,
  6,
  DISK,
  'h:1',
  'h:2',
  'zone-a',
  'ops',
  'why',
];

function faultOf(fields: readonly unknown[]): number {
  const bytes = packOurs([CommandKind.Member, ...fields] as never);
  return decodeQuery(bytes, 0, bytes.length, new Query());
}

t.test('an operator’s change names the new member only when one is added', async (t) => {
  t.equal(faultOf(ADD), Fault.None);
  const gone: readonly unknown[] = [MembersAction.Removed, 6, null, null, null, null, 'ops', 'why'];
  t.equal(faultOf(gone), Fault.None);
  const cases: [readonly unknown[], number][] = [
    [ADD.with(0, 9), faultNamed('action')],
    [ADD.with(1, 0), faultNamed('node_id')],
    [ADD.with(2, null), faultNamed('disk_id')],
    [ADD.with(2, new Uint8Array(15)), faultNamed('disk_id')],
    [ADD.with(3, null), faultNamed('peer')],
    [ADD.with(3, 'a\u0007b'), faultNamed('peer')],
    [ADD.with(4, ''), faultNamed('client')],
    [ADD.with(5, 'z'.repeat(65)), faultNamed('zone')],
    [ADD.with(6, null), faultNamed('actor')],
    [ADD.with(7, ''), faultNamed('reason')],
    [gone.with(2, DISK), faultNamed('disk_id')],
    [gone.with(3, 'h:1'), faultNamed('peer')],
    [gone.with(5, 'zone'), faultNamed('zone')],
    [[...ADD, 1], Fault.Fields],
  ];
  for (const [fields, fault] of cases) t.equal(faultOf(fields), fault, JSON.stringify(fields));
});
