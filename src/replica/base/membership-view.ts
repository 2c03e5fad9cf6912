/**
 * The members that this node communicates with, including committed members that it has only learnt
 * of from peers. The view never affects Raft's quorum, which comes from the log alone.
 */
import type { LockMachine } from '../../core/locks/lock-machine.js';
import type { Members } from '../../core/raft/members.js';
import type { Raft } from '../../core/raft/raft.js';
import type { MemberRecord } from '../../wire/disk/membership-record.js';
import { type CommittedMembers, committedMembers, type KnownMembers } from './members.js';

/** The same object as long as nothing changes. */
export interface NewestMembers {
  /** The members that may connect. */
  readonly records: readonly MemberRecord[];
  /** The members that are reported to other nodes. */
  readonly committed: CommittedMembers;
}

export class MembershipView {
  private inForce: Members | null = null;
  private reading: LockMachine['members'] = null;
  private wasSure = false;
  private last: NewestMembers | null = null;

  /** @param known the members in this node's bootstrap record */
  constructor(private known: CommittedMembers) {}

  /** Records committed members that another node reported. */
  learn(reported: CommittedMembers): void {
    if (reported.membersIndex <= this.known.membersIndex) return;
    this.known = reported;
    this.last = null;
  }

  /**
   * The members in force, plus the committed ones while a change is uncommitted. A member being
   * removed thus stays connected until the commit, and a node with a stale uncommitted change
   * accepts members added since. If a node id has two disks, the one in force wins.
   */
  newest(raft: Raft, machine: LockMachine): NewestMembers {
    const { members } = raft;
    const isSure = raft.membershipIndex <= raft.commitIndex;
    const isSame = members === this.inForce && machine.members === this.reading;
    if (this.last !== null && isSame && isSure === this.wasSure) return this.last;
    this.wasSure = isSure;
    this.inForce = members;
    this.reading = machine.members;
    const committed = committedMembers(machine, this.known);
    let records = committed.members;
    if (raft.membershipIndex > committed.membersIndex) {
      const inForce = (members as KnownMembers).records;
      const isLeft = ({ nodeId }: MemberRecord): boolean =>
        !inForce.some((member) => member.nodeId === nodeId);
      records = isSure ? inForce : [...inForce, ...records.filter(isLeft)];
    }
    this.last = { records, committed };
    return this.last;
  }
}
