/** Opens the peer port, which serves the bootstrap, and converts members for the peer links. */

import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { PeerMember } from '../../net/peers/membership.js';
import { PeerServer } from '../../net/peers/peer-server.js';
import { RateLimitedLog } from '../../net/peers/rate-limited-log.js';
import type { Logger } from '../../observe/logger.js';
import type { CommittedMembers } from '../../replica/base/members.js';
import type { OpenedLogPort } from '../../storage/log/log.js';
import { splitAddress } from '../../wire/client/transport.js';
import { type BootstrapRecord, encodeBootstrap } from '../../wire/disk/bootstrap-record.js';
import { encodeMembers, type MemberRecord } from '../../wire/disk/membership-record.js';
import type { MembersResponse } from '../../wire/peer/messages.js';
import { readFirstToken, refuseFirstToken } from '../security/first-token.js';
import type { TransportSecurity } from '../security/transport-security.js';
import type { ServeOptions } from '../serve-options.js';
import { Bootstrap, type BootstrapStore } from './bootstrap.js';
import { PeerBootstrap, readRecord } from './bootstrap-peers.js';
import { isInitRequested } from './init-request.js';

/** Supplies the record for joining nodes, once this node is running. */
export interface CurrentMembers {
  read: (() => BootstrapRecord) | null;
}

export interface PeerPortDependencies {
  readonly opened: OpenedLogPort;
  readonly current: CurrentMembers;
  readonly security: TransportSecurity;
  readonly logger: Logger;
  readonly stop: AbortSignal;
  readonly onWaiting: (text: string) => void;
}

export async function openPeerPort(
  options: ServeOptions,
  { opened, current, security, logger, stop, onWaiting }: PeerPortDependencies,
): Promise<{ bootstrap: Bootstrap; server: PeerServer }> {
  const { log, identity } = opened;
  const zone = options.zone === '' ? null : options.zone;
  const store: BootstrapStore = {
    nodeId: options.nodeId,
    diskId: identity.diskId,
    record: identity.bootstrapRecord === null ? null : readRecord(identity.bootstrapRecord),
    store: (record) => log.storeBootstrapRecord(encodeBootstrap(record)),
  };
  const refusals = new RateLimitedLog((text) => logger.warn({}, text));
  const peers = new PeerBootstrap(
    () => security.credentials(),
    (text) => refusals.note(text),
  );
  let startsClosed = false;
  const bootstrap = new Bootstrap(store, peers, {
    members: options.members,
    bootstrap: options.bootstrap,
    isRequested: () => {
      // The token is written before the request and withdrawn after it, so it is read in between.
      if (!isInitRequested(options.dataDirectory) || refuseFirstToken(options)) return false;
      startsClosed = readFirstToken(options.dataDirectory) !== null;
      // Wait for the first token, which `init` writes once it sees that this node requires one.
      if (options.isAuthRequired && !startsClosed) return false;
      return isInitRequested(options.dataDirectory);
    },
    startsClosed: () => startsClosed,
    onWaiting,
    joins: options.joins,
    zone,
    settings: options.settings,
    drawClusterId: () => randomBytes(16),
    pause: (ms) => delay(ms, undefined, { signal: stop }),
    logger,
  });
  const server = new PeerServer({
    ...options.peer,
    nodeId: options.nodeId,
    bootstrapRecord: {
      identity: () => {
        const record = current.read?.() ?? bootstrap.record;
        const { nodeId } = options;
        const { diskId } = identity;
        return { nodeId, diskId, bootstrapRecord: record && encodeBootstrap(record), zone };
      },
      accept: (bytes) => bootstrap.accept(readRecord(bytes)),
      mayOffer: (nodeId) => options.members.some((member) => member.nodeId === nodeId),
    },
    policy: security,
    onNote: (text) => logger.warn({}, text),
  });
  await server.listen();
  return { bootstrap, server };
}

export function peersOf(members: readonly MemberRecord[]): PeerMember[] {
  return members.map(({ nodeId, diskId, peer }) => {
    return { nodeId, diskId, ...splitAddress(peer) };
  });
}

/** The members to report in a handshake; null while they are those of the bootstrap. */
export function membersResponse({
  members,
  membersIndex,
}: CommittedMembers): MembersResponse | null {
  return membersIndex === 0 ? null : { index: membersIndex, record: encodeMembers(members) };
}
