/**
 * The membership of a simulated cluster, including new disks. Peers are admitted by the production
 * handshake checks.
 */

import type { Members } from '../../src/core/raft/members.js';
import { type Entry, EntryKind } from '../../src/core/raft/message.js';
import { judgeHello, type Membership, newerMembers } from '../../src/net/peers/membership.js';
import type { CommittedMembers, KnownMembers } from '../../src/replica/base/members.js';
import type { NewestMembers } from '../../src/replica/base/membership-view.js';
import { FEATURE_LEVEL_FLOOR } from '../../src/schema/commands.js';
import { membersResponse } from '../../src/server/bootstrap/peer-port.js';
import { isSameBytes, type MemberRecord } from '../../src/wire/disk/membership-record.js';
import { PEER_VERSION, type PeerHello, PeerVerdict } from '../../src/wire/peer/messages.js';
import type { Config } from './ledger.js';
import type { SimCluster, SimNode } from './sim-cluster.js';

/** What a node knows at the moment. */
export class Acquaintance {
  /** Rises with each change. */
  serial = 0;
  /** What raft had in force when it was looked at last. */
  inForce: Members | null = null;
  /** … and its index: an install that wrongly keeps the members moves only this. */
  inForceSince = -1;

  /** Index of the newest committed members that it started with or that a peer announced. */
  heardIndex: number;

  constructor(public newest: NewestMembers) {
    this.heardIndex = newest.committed.membersIndex;
  }

  change(newest: NewestMembers): void {
    this.newest = newest;
    this.serial += 1;
  }
}

/** Voters and learners, with their disks. */
function idsOf(records: readonly MemberRecord[]): string {
  const rows = records.map(({ nodeId, diskId, isLearner }) => {
    return `${nodeId} ${diskId[0]} ${isLearner}`;
  });
  return rows.sort().join();
}

export function memberRecord(nodeId: number, diskId: Uint8Array, host = 'sim'): MemberRecord {
  const addresses = { peer: `${host}:${nodeId}`, client: `${host}:${nodeId}` };
  return { nodeId, diskId, ...addresses, zone: null, isLearner: false };
}

/** The membership that a node starts with, from the bootstrap or from when it joined. */
export function acquaintanceOf(standing: CommittedMembers): Acquaintance {
  return new Acquaintance({ records: standing.members, committed: standing });
}

/** How a link was judged, and what each end was then (standingOf). */
interface Verdict {
  readonly from: number;
  readonly to: number;
  readonly isWelcome: boolean;
}

/** Everything that a node's side of a handshake depends on, as one number. */
function standingOf({ life, known, replica }: SimNode): number {
  return (life * 4_096 + (known?.serial ?? -1) + 1) * 16 + (replica?.featureLevel ?? 0);
}

export class SimMembers {
  /** A change is asked for and not answered yet: nothing may be lost for good meanwhile. */
  isChanging = false;
  private readonly verdicts = new Map<number, Verdict>();

  constructor(
    private readonly cluster: SimCluster,
    private readonly clusterId: Uint8Array,
  ) {
    cluster.ledger.onConfig = (nodeId, config) => this.onConfig(nodeId, config);
  }

  /** A leader was cut off, and does not know yet. */
  onTail: () => void = () => undefined;

  /** Told of each change that a leader makes. */
  onChange: (node: SimNode) => void = () => undefined;

  /** Thesis §4.1: the change before is committed. */
  private onConfig(nodeId: number, { index }: Config): void {
    const { ledger, problems } = this.cluster;
    const node = this.cluster.node(nodeId);
    for (const other of ledger.configs.values()) {
      if (other.index >= index || other.index <= ledger.entries.length) continue;
      if (node.parts?.raft.entryAt(other.index)?.term !== other.term) continue;
      const what = `makes a change at ${index} behind one at ${other.index}`;
      problems.push(`members: node ${nodeId} ${what}`);
    }
    this.onChange(node);
  }

  /** The newest that any node has applied. */
  get config(): Config {
    return this.cluster.ledger.config;
  }

  /** Its disk is the one that the cluster counts on. */
  isMember(node: SimNode): boolean {
    return this.isAmong(this.config.records, node);
  }

  private isAmong(records: readonly MemberRecord[], { nodeId, diskId }: SimNode): boolean {
    return records.some((record) => {
      return record.nodeId === nodeId && isSameBytes(record.diskId, diskId);
    });
  }

  /** Voters whose disks are whole are a majority even without those of `gone`. */
  standsWithout(gone: readonly SimNode[]): boolean {
    return this.stands(this.config.records, gone);
  }

  /** The same for other members than those in force. */
  stands(records: readonly MemberRecord[], gone: readonly SimNode[] = []): boolean {
    const voters = records.filter(({ isLearner }) => !isLearner);
    const sound = voters.filter(({ nodeId }) => {
      const node = this.cluster.node(nodeId);
      return !node.isRuined && node.standing !== null && !gone.includes(node);
    });
    return sound.length * 2 > voters.length;
  }

  /** A node whose disk was added runs from now on, once a member tells it so. */
  letIn(): void {
    for (const node of this.cluster.nodes) {
      if (node.waiting === null) continue;
      const teller = this.cluster.nodes.find(({ replica, isPaused, known }) => {
        if (replica === null || isPaused) return false;
        return known?.newest.committed.members.some(({ diskId }) => {
          return isSameBytes(diskId, node.diskId);
        });
      });
      if (teller?.known != null) this.cluster.join(node, teller.known.newest.committed);
    }
  }

  /** A member that is not there yet. */
  get isAwaited(): boolean {
    return this.cluster.nodes.some((node) => node.waiting !== null && this.isMember(node));
  }

  /**
   * Runs the handshake of a connection that `from` dials: each end checks the other and learns of
   * newer members. A stopped or paused process takes no part.
   */
  isWelcome(from: SimNode, to: SimNode): boolean {
    const link = from.nodeId * 64 + to.nodeId;
    const known = this.verdicts.get(link);
    if (known?.from === standingOf(from) && known.to === standingOf(to)) return known.isWelcome;
    this.tell(from, to);
    const isLetIn = this.judge(from, to);
    this.tell(to, from);
    const isWelcome = isLetIn && this.judge(to, from);
    const isAwake = (node: SimNode): boolean => node.replica !== null && !node.isPaused;
    if (isAwake(from) && isAwake(to)) {
      this.verdicts.set(link, { from: standingOf(from), to: standingOf(to), isWelcome });
    }
    return isWelcome;
  }

  /**
   * What is wrong with the members that a node's raft has in force: they are those of the newest
   * change in its log, or of what stands for the log (thesis §4.1). Its handshakes must go by the
   * newest committed members that it has heard of, or it would refuse those who joined since.
   */
  faultsIn(node: SimNode): string[] {
    const { parts, replica, known } = node;
    if (replica === null || parts === null || known === null) return [];
    const { membersIndex } = known.newest.committed;
    if (membersIndex < known.heardIndex) {
      const what = `goes by the members at ${membersIndex}, and heard of ${known.heardIndex}`;
      return [`members: node ${node.nodeId} ${what}`];
    }
    const { members, membershipIndex: index, lastIndex, baseIndex } = parts.raft;
    const isJudged = members === known.inForce && index === known.inForceSince;
    if (isJudged && index <= lastIndex) return [];
    known.inForce = members;
    known.inForceSince = index;
    const who = `members: node ${node.nodeId} has in force`;
    if (index > lastIndex) return [`${who} a change at ${index}, its log ends at ${lastIndex}`];
    const onDisk = index > baseIndex ? node.disk.storedEntry(index) : undefined;
    const wanted = this.wantedOf(node, index, parts.raft.entryAt(index) ?? onDisk);
    const voting = wanted?.find((each) => each.isLearner && members.voters.includes(each.nodeId));
    if (voting !== undefined) return [`${who} the learner ${voting.nodeId} as a voter`];
    const isSame = wanted === null || idsOf(wanted) === idsOf((members as KnownMembers).records);
    return isSame ? [] : [`${who} others than its log at ${index}`];
  }

  private wantedOf(
    { standing }: SimNode,
    index: number,
    entry: Entry | undefined,
  ): readonly MemberRecord[] | null {
    const { configs, committedConfigs } = this.cluster.ledger;
    if (entry?.kind === EntryKind.Membership) {
      return configs.get(`${index}/${entry.term}`)?.records ?? null;
    }
    const before = committedConfigs.findLast((config) => config.index <= index);
    // A joining node starts with the membership of that time and an empty log.
    const isBootstrapping = before === undefined || before.index === 0;
    return isBootstrapping ? (standing?.members ?? null) : before.records;
  }

  private helloOf({ nodeId, diskId, known, featureLevel }: SimNode): PeerHello {
    const told = known === null ? null : membersResponse(known.newest.committed);
    const who = { version: PEER_VERSION, featureLevel, nodeId, clusterId: this.clusterId, diskId };
    return told === null ? who : Object.assign(who, { members: told });
  }

  private membershipOf({ nodeId, known, replica }: SimNode): Membership {
    const { records = [], committed = null } = known?.newest ?? {};
    return {
      nodeId,
      clusterId: this.clusterId,
      members: records.map(({ nodeId, diskId }) => ({ nodeId, diskId, host: 'sim', port: nodeId })),
      membersIndex: committed?.membersIndex ?? 0,
      clusterFeatureLevel: Math.max(FEATURE_LEVEL_FLOOR, replica?.featureLevel ?? 0),
    };
  }

  private tell(from: SimNode, to: SimNode): void {
    if (to.replica === null || to.isPaused) return;
    const hello = this.helloOf(from);
    if (to.known !== null) {
      to.known.heardIndex = Math.max(to.known.heardIndex, hello.members?.index ?? 0);
    }
    const told = newerMembers(hello, this.membershipOf(to));
    if (told === null) return;
    to.replica.learnMembers(told);
    const { life } = to;
    if (this.isAmong(told.members, to)) return;
    // It was removed, and ends; not from within.
    this.cluster.world.after(0, () => {
      if (to.life === life) this.cluster.crash(to);
    });
  }

  private judge(from: SimNode, by: SimNode): boolean {
    const { verdict } = judgeHello(this.helloOf(from), this.membershipOf(by));
    return verdict === PeerVerdict.Welcome;
  }
}
