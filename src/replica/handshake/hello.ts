/** The handshake of a client connection, which authenticates it. */

import { assert } from '../../collections/assert.js';
import { FRAME_BYTES_MAX } from '../../limits.js';
import { ErrorCode } from '../../schema/errors.js';
import { liveShards } from '../../schema/shards/layout.js';
import { FRAME_VERSION } from '../../wire/client/frame.js';
import { VERSION_WITH_SHARDS } from '../../wire/client/handshake.js';
import { encodeHello } from '../../wire/client/query-reply.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import { presentToken, refuseLogin } from '../access/logins.js';
import {
  bind,
  completeCount,
  disconnect,
  followAccess,
  reviewConnection,
} from '../access/review.js';
import { CERTIFICATE_REFUSED } from '../base/origin.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { type Credential, type Identity, NOBODY } from '../connections/identity.js';
import { finishReply, replyRefusal } from '../connections/replies.js';
import { refuseConnection } from '../quotas/node-quotas.js';
import { refuseWithoutPlace } from '../quotas/port-places.js';
import { tryConfirm } from '../read/confirm.js';
import { memberRows } from '../read/status.js';
import type { HandshakeContext } from './context.js';
import { inheritPlace, keyOf, noteReplaced, takeReplaced } from './replaced-connection.js';

/** Only a member is believed when it names a certificate or speaks for itself. */
function credentialOf(state: HandshakeContext, { connection, query }: PendingRead): Credential {
  const { isMember, isRelayed, certificateName, certificateUris, isOfClientCa } = connection.origin;
  assert(!isMember || isRelayed !== true, 'a relay never lends the rights of its follower');
  const forwarded = (text: Uint8Array): string | undefined =>
    (isMember && decodeText(text)) || undefined;
  // A WebSocket may have brought its token in a header.
  const { tokenHash, signed } =
    query.credential.length > 0 ? presentToken(state, query.credential) : connection.credential;
  return {
    tokenHash,
    signed,
    certificateName: forwarded(query.certificate) ?? certificateName,
    certificateUris: forwarded(query.certificateUris) ?? certificateUris,
    isOfClientCa,
    address: forwarded(query.callerAddress),
    isNode: isMember && query.asNode,
  };
}

/** Closes a connection whose hello has been refused, or that another one replaces. */
function dismiss(state: HandshakeContext, connection: Connection): void {
  state.watches.removeAll(connection);
  bind(state, connection, NOBODY);
  connection.hasHandshake = false;
  connection.transport.close();
}

export function handleHello(state: HandshakeContext, read: PendingRead): void {
  const { connection, correlation, query } = read;
  // An earlier hello of this frame may have closed it, and a closed connection has no quotas.
  if (connection.closed) return;
  if (query.versionMax < FRAME_VERSION) {
    replyRefusal(state, connection, correlation, ErrorCode.UnsupportedVersion);
    return;
  }
  // Otherwise one frame of hellos could take every place in the queue of signature checks.
  if (connection.isVerifying) {
    replyRefusal(state, connection, correlation, ErrorCode.Overloaded, 'a hello is in progress');
    return;
  }
  const credential = credentialOf(state, read);
  if (credential.signed?.isPending !== true) {
    logIn(state, read, credential);
    return;
  }
  connection.isVerifying = true;
  credential.signed.onSettled(() => {
    connection.isVerifying = false;
    followAccess(state);
    reviewConnection(state, connection);
    if (!connection.closed) logIn(state, read, credential);
    state.options.turn.soon();
  });
}

/** Replaces a connection's token, keeping its watches, waits and sessions. A refusal keeps all. */
function renew(
  state: HandshakeContext,
  read: PendingRead,
  credential: Credential,
  identity: Identity,
): void {
  const { connection, correlation } = read;
  if (identity === NOBODY) {
    state.counters.unauthenticated += 1;
    const { code, message, reason } = refuseLogin(state, credential, connection.origin);
    replyRefusal(state, connection, correlation, code, message, -1, null, reason);
  } else if (identity.principal !== connection.identity.principal) {
    const message = 'the new token is that of another principal';
    replyRefusal(state, connection, correlation, ErrorCode.Forbidden, message);
  } else {
    connection.credential = credential;
    bind(state, connection, identity);
    welcome(state, read);
  }
}

function logIn(state: HandshakeContext, read: PendingRead, credential: Credential): void {
  const { access } = state;
  const { connection, correlation, query } = read;
  if (connection.origin.certificateFault !== undefined && credential.tokenHash === null) {
    access.port.onBadCertificate?.(connection.origin);
    replyRefusal(state, connection, correlation, ErrorCode.Unauthenticated, CERTIFICATE_REFUSED);
    dismiss(state, connection);
    return;
  }
  const identity = access.identities.identify(credential, access.port.unixMs());
  if (identity === NOBODY && tryConfirm(state, read)) return;
  if (query.renews && connection.hasHandshake) {
    renew(state, read, credential, identity);
    return;
  }
  connection.credential = credential;
  if (identity === NOBODY) {
    disconnect(state, connection, correlation);
    return;
  }
  state.watches.removeAll(connection);
  bind(state, connection, identity);
  completeCount(state, connection, 'connections');
  noteReplaced(state, read);
  for (const dead of takeReplaced(state)) dismiss(state, dead);
  const inherit = (): boolean => inheritPlace(state, read);
  if (
    refuseConnection(state, connection, correlation) ||
    refuseWithoutPlace(state, read, inherit)
  ) {
    dismiss(state, connection);
    return;
  }
  connection.hasHandshake = true;
  connection.knowsShards = query.versionMax >= VERSION_WITH_SHARDS;
  connection.clientName = query.clientName;
  welcome(state, read);
}

function welcome(state: HandshakeContext, { connection, correlation }: PendingRead): void {
  const { options, raft, access } = state;
  const { shards } = state.machine;
  const leftMs = Math.max(0, Math.floor(connection.expiryMs - access.port.unixMs()));
  encodeHello(connection.beginItem(), correlation, {
    version: FRAME_VERSION,
    featureLevel: state.machine.featureLevel,
    nodeId: options.nodeId,
    leaderId: raft.leaderId,
    term: raft.term,
    connectionKey: keyOf(state, connection),
    shardCount: Math.max(1, liveShards(shards).length),
    shard: shards.isSharded ? shards.self : undefined,
    clusterId: options.clusterId,
    frameBytesMax: FRAME_BYTES_MAX,
    members: memberRows(state),
    expiresInMs: Number.isFinite(leftMs) ? leftMs : undefined,
  });
  finishReply(state, connection);
}
