/** Bugs to plant in membership changes. */
import { MEMBERS_EVERY } from '../plan.js';
import type { Plant } from './plants.js';

const BUGS: readonly Plant[] = [
  {
    name: 'members: a change that was cut from the log stays in force',
    file: 'core/raft/membership.ts',
    find: '((memberships[newest] as { index: number }).index < index)',
    replace: '(index > 0)',
  },
  {
    name: 'members: a snapshot leaves those in force that were',
    file: 'core/raft/membership.ts',
    find: 'state.memberships.push({ index, members });',
    replace: 'state.memberships.push({ index, members: state.members });',
  },
  {
    name: 'members: who is added votes at once',
    file: 'replica/base/members.ts',
    find: '.filter((member) => member.isLearner === isLearner && isOther(member))',
    replace: '.filter((member) => isLearner === false && isOther(member) && member !== null)',
  },
  {
    name: 'members: a change is answered when it is in the log of its leader',
    file: 'replica/members/change-members.ts',
    find: "if (next.kind === 'done' && raft.membershipIndex <= state.appliedIndex) {",
    replace: "if (next.kind === 'done') {",
  },
  {
    name: 'members: a change does not wait for the one before',
    file: 'core/raft/membership.ts',
    find: 'if (membershipIndex(state) > state.commitIndex) return ChangeRefusal.Pending;',
    replace: '',
    also: [
      {
        file: 'replica/members/change-members.ts',
        find: 'if (raft.membershipIndex > state.appliedIndex) {',
        replace: 'if (raft.membershipIndex > raft.lastIndex) {',
      },
    ],
  },
  {
    name: 'members: a snapshot does not have them',
    file: 'core/locks/commands/members.ts',
    find: 'state.members = { record, index: state.appliedIndex };',
    replace: 'if (record.length === 0) state.members = { record, index: state.appliedIndex };',
  },
  {
    name: 'members: they are not in the digest, and one who restores a snapshot has none',
    file: 'core/locks/commands/members.ts',
    find: 'if (members === null)',
    replace: 'if (members === null || members.index > 0)',
    also: [
      {
        file: 'replica/base/members.ts',
        find: 'reading === null ? null',
        replace: 'reading === null || reading.index > 0 ? null',
      },
    ],
  },
  {
    name: 'members: who was away believes its own record',
    file: 'net/peers/membership.ts',
    find: 'announced.index <= membership.membersIndex',
    replace: 'announced.index > 0',
  },
  {
    name: 'members: a node that joins takes the members of its log for the newest',
    file: 'replica/base/members.ts',
    find: '(reading === null || reading.index < membersIndex)',
    replace: '(reading === null)',
  },
];

export const MEMBER_PLANTS = BUGS.map((plant): Plant => ({ every: MEMBERS_EVERY, ...plant }));
