/**
 * Validates a peer's hello against the membership. Both ends log the text of a rejection.
 *
 * The receiving node validates every connection, so a vote or an acknowledgement always comes from
 * the disk that the membership record names.
 */

import { hexOf } from '../../collections/bytes.js';
import { FEATURE_LEVEL_FLOOR } from '../../schema/commands.js';
import {
  decodeMembers,
  isSameBytes,
  type MemberRecord,
} from '../../wire/disk/membership-record.js';
import {
  PEER_VERSION,
  type PeerHello,
  type PeerHelloReply,
  PeerVerdict,
} from '../../wire/peer/messages.js';

/** A member's identity and peer address. */
export interface PeerMember {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly diskId: Uint8Array;
}

/** What a hello is validated against. */
export interface Membership {
  readonly nodeId: number;
  readonly clusterId: Uint8Array;
  /** The newest membership that this node knows. It is replaced, never modified. */
  members: readonly PeerMember[];
  /** Log index of the newest committed membership that this node knows, or 0 after bootstrap. */
  membersIndex: number;
  /** The level that every member must be able to apply. */
  clusterFeatureLevel: number;
}

const OLD_CLUSTER_ADVICE = 'read docs/operations/upgrading.md before you upgrade it';

function refusal(verdict: PeerVerdict, text: string): PeerHelloReply {
  return { verdict, text };
}

function judgeCluster(hello: PeerHello, { clusterId }: Membership): PeerHelloReply {
  if (hello.version !== PEER_VERSION) {
    const text = `peer protocol ${hello.version} of node ${hello.nodeId}, wanted ${PEER_VERSION}`;
    return refusal(PeerVerdict.UnsupportedVersion, text);
  }
  if (!isSameBytes(hello.clusterId, clusterId)) {
    const ids = `${hexOf(hello.clusterId)}, wanted ${hexOf(clusterId)}`;
    return refusal(PeerVerdict.OtherCluster, `node ${hello.nodeId} is of cluster ${ids}`);
  }
  return refusal(PeerVerdict.Welcome, '');
}

/** A backup client is not a member. It must know the level, or it takes a snapshot for damaged. */
export function judgeBackup(hello: PeerHello, membership: Membership): PeerHelloReply {
  const general = judgeCluster(hello, membership);
  const { clusterFeatureLevel: level } = membership;
  if (general.verdict !== PeerVerdict.Welcome || hello.featureLevel >= level) return general;
  const text =
    `the holdfast command knows feature level ${hello.featureLevel}, and the cluster needs ` +
    `${level}; upgrade the command`;
  return refusal(PeerVerdict.FeatureLevel, text);
}

/** The membership in a peer's hello, and the index of its log entry. */
export interface ReportedMembers {
  readonly members: readonly MemberRecord[];
  readonly membersIndex: number;
}

/**
 * The membership in `hello` if it is of this cluster and newer than the known one, else null. It
 * can be trusted because only committed memberships are announced. Without it, a node that was down
 * during a change would reject the new members.
 */
export function newerMembers(hello: PeerHello, membership: Membership): ReportedMembers | null {
  const { members: announced } = hello;
  if (announced === undefined || announced.index <= membership.membersIndex) return null;
  if (judgeCluster(hello, membership).verdict !== PeerVerdict.Welcome) return null;
  const members = decodeMembers(announced.record);
  return typeof members === 'string' ? null : { members, membersIndex: announced.index };
}

/** Validates a member's hello. */
export function judgeHello(hello: PeerHello, membership: Membership): PeerHelloReply {
  const { nodeId } = hello;
  const general = judgeCluster(hello, membership);
  if (general.verdict !== PeerVerdict.Welcome) return general;
  const member = membership.members.find((candidate) => candidate.nodeId === nodeId);
  if (member === undefined || nodeId === membership.nodeId) {
    return refusal(PeerVerdict.UnknownNode, `node ${nodeId} is no other member of this cluster`);
  }
  if (!isSameBytes(hello.diskId, member.diskId)) {
    const ids = `${hexOf(hello.diskId)}, wanted ${hexOf(member.diskId)}`;
    return refusal(
      PeerVerdict.OtherDisk,
      `node ${nodeId} has disk ${ids}: not the one that is a member`,
    );
  }
  if (hello.featureLevel < membership.clusterFeatureLevel) {
    const levels = `${hello.featureLevel}, wanted at least ${membership.clusterFeatureLevel}`;
    // Below FEATURE_LEVEL_FLOOR, one more node's upgrade may pause the cluster and be irreversible.
    const remedy =
      hello.featureLevel < FEATURE_LEVEL_FLOOR
        ? OLD_CLUSTER_ADVICE
        : `upgrade node ${nodeId}, and start it without a lower --feature-level-max`;
    return refusal(
      PeerVerdict.FeatureLevel,
      `node ${nodeId} has feature level ${levels}; ${remedy}`,
    );
  }
  return refusal(PeerVerdict.Welcome, '');
}
