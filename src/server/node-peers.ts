/** A node's side of the membership: the members' addresses and zones, and its links to them. */

import { hexOf } from '../collections/bytes.js';
import type { Forwarding } from '../gateway/upstream/leader-upstream.js';
import type { DialBound } from '../net/dial-bound.js';
import { dialForward } from '../net/peers/forward-client.js';
import { PeerLinks, type PeerLinksOptions } from '../net/peers/peer-links.js';
import type { DialRelay } from '../net/relay/socket-relay.js';
import type { Logger } from '../observe/logger.js';
import type { NewestMembers } from '../replica/base/membership-view.js';
import type { BootstrapRecord } from '../wire/disk/bootstrap-record.js';
import { membersResponse, peersOf } from './bootstrap/peer-port.js';
import { FirstLinks } from './first-links.js';
import { MemberAddresses } from './member-addresses.js';
import type { ServeOptions } from './serve-options.js';
import { Zones } from './zones.js';

type LinkParts = Omit<PeerLinksOptions, 'nodeId' | 'clusterId' | 'members'> &
  Required<Pick<PeerLinksOptions, 'credentials'>>;

export class NodePeers {
  readonly addresses: MemberAddresses;
  readonly zones: Zones;
  readonly links: PeerLinks;
  readonly firstLinks: FirstLinks;
  readonly forwarding: Forwarding;
  readonly dialRelay: DialRelay;

  constructor(
    private readonly options: Pick<ServeOptions, 'nodeId' | 'members' | 'zone'>,
    { clusterId, members, membersIndex }: BootstrapRecord,
    logger: Logger,
    parts: LinkParts,
    relays: DialBound,
  ) {
    const addresses = new MemberAddresses(options.nodeId, options.members, logger);
    addresses.setMembers(members, membersIndex);
    this.addresses = addresses;
    this.zones = new Zones(logger);
    this.links = new PeerLinks({
      ...parts,
      nodeId: options.nodeId,
      clusterId,
      members: peersOf(members),
      addresses,
      onNote: (text, needsOperator) => logger[needsOperator ? 'warn' : 'info']({}, text),
    });
    this.firstLinks = new FirstLinks(this.links, logger, () => performance.now());
    const { credentials } = parts;
    this.forwarding = {
      clusterId: hexOf(clusterId),
      dialPeer: async (nodeId, signal) => {
        const peer = addresses.peerOf(nodeId);
        return peer && dialForward(peer, this.links.hello, credentials(), signal);
      },
      credentials,
    };
    this.dialRelay = async (leaderId, caller, signal) => {
      const peer = this.links.reaches(leaderId) ? addresses.peerOf(leaderId) : null;
      if (peer === null || relays.isFull) return null;
      return relays.dial(() => dialForward(peer, this.links.hello, credentials(), signal, caller));
    };
  }

  get unreachedVoters(): number[] {
    return this.firstLinks.voters.filter((nodeId) => !this.links.reaches(nodeId));
  }

  onMembers({ records, committed }: NewestMembers): void {
    this.addresses.setMembers(records, committed.membersIndex);
    this.zones.onMembers(records);
    this.firstLinks.voters = records
      .filter(({ nodeId, isLearner }) => !isLearner && nodeId !== this.options.nodeId)
      .map(({ nodeId }) => nodeId);
    this.links.setMembers(peersOf(records), membersResponse(committed));
  }

  /** Call after onMembers: the links must know the members in the log before they accept any. */
  start(featureLevel: number): void {
    this.links.setFeatureLevel(featureLevel);
    this.addresses.checkFlags();
    this.zones.checkOwn(this.options.nodeId, this.options.zone);
    this.links.start();
    this.firstLinks.start();
  }
}
