/** The handshake of a client connection, which authenticates it. */

import { FRAME_BYTES_MAX } from '../../limits.js';
import { ErrorCode } from '../../schema/errors.js';
import { FRAME_VERSION } from '../../wire/client/frame.js';
import { encodeHello } from '../../wire/client/query-reply.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { bind, completeCount, disconnect } from '../access/review.js';
import { CERTIFICATE_REFUSED } from '../base/origin.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { type Credential, NOBODY } from '../connections/identity.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import { refuseConnection } from '../quotas/node-quotas.js';
import { tryConfirm } from './confirm.js';
import type { ReadContext } from './context.js';
import { memberRows } from './status.js';

/** Only a member is believed when it names a certificate or speaks for itself. */
function credentialOf({ access }: ReadContext, { connection, query }: PendingRead): Credential {
  const { isMember, certificateName } = connection.origin;
  const isForwarded = isMember && query.certificateOffset >= 0;
  const hasToken = query.credential.length > 0;
  return {
    // A WebSocket may have brought its token in a header.
    tokenHash: hasToken ? access.port.hashToken(query.credential) : connection.credential.tokenHash,
    certificateName: isForwarded ? decodeText(query.certificate) : certificateName,
    isNode: isMember && query.asNode,
  };
}

/** Closes a connection whose hello has been refused. */
function dismiss(state: ReadContext, connection: Connection): void {
  state.watches.removeAll(connection);
  bind(state, connection, NOBODY);
  connection.hasHandshake = false;
  connection.transport.close();
}

export function handleHello(state: ReadContext, read: PendingRead): void {
  const { options, raft, access } = state;
  const { connection, correlation, query } = read;
  // An earlier hello of this frame may have closed it, and a closed connection has no quotas.
  if (connection.closed) return;
  if (query.versionMax < FRAME_VERSION) {
    replyRefusal(state, connection, correlation, ErrorCode.UnsupportedVersion);
    return;
  }
  const credential = credentialOf(state, read);
  if (connection.origin.certificateFault !== undefined && credential.tokenHash === null) {
    access.port.onBadCertificate?.(connection.origin);
    replyRefusal(state, connection, correlation, ErrorCode.Unauthenticated, CERTIFICATE_REFUSED);
    dismiss(state, connection);
    return;
  }
  const identity = access.identities.identify(credential, access.port.unixMs());
  if (identity === NOBODY && tryConfirm(state, read)) return;
  connection.credential = credential;
  if (identity === NOBODY) {
    disconnect(state, connection, correlation);
    return;
  }
  state.watches.removeAll(connection);
  bind(state, connection, identity);
  completeCount(state, connection, 'connections');
  if (refuseConnection(state, connection, correlation)) {
    dismiss(state, connection);
    return;
  }
  connection.hasHandshake = true;
  connection.clientName = query.clientName;
  encodeHello(connection.beginItem(), correlation, {
    version: FRAME_VERSION,
    featureLevel: state.machine.featureLevel,
    nodeId: options.nodeId,
    leaderId: raft.leaderId,
    shardCount: 1,
    clusterId: options.clusterId,
    frameBytesMax: FRAME_BYTES_MAX,
    members: memberRows(state),
  });
  finishReply(state, connection);
}
