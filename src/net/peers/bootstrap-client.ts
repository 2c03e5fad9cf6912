/**
 * The requesting side of bootstrap: reads a node's identity, and offers it a bootstrap record. Each
 * request has its own connection and is not retried here.
 */

import { decodeBootstrap } from '../../wire/disk/bootstrap-record.js';
import { encodeMembers } from '../../wire/disk/membership-record.js';
import { copyOf } from '../../wire/msgpack/copy.js';
import type { OutBuffer } from '../../wire/msgpack/out-buffer.js';
import {
  type BootstrapResponse,
  decodeBootstrapResponse,
  decodeBootstrapStored,
  encodeBootstrapRecord,
  encodeBootstrapRequest,
} from '../../wire/peer/bootstrap.js';
import { PEER_VERSION, type PeerHello } from '../../wire/peer/messages.js';
import { PEER_HANDSHAKE_MS_MAX } from '../limits.js';
import { NO_CREDENTIALS, type NodeEndpoint, type PeerCredentials } from './node-socket.js';
import { type Decode, PeerCall } from './peer-call.js';
import { checksum } from './peer-socket.js';

/** Sends one frame, and resolves with the decoded first frame of the response. */
async function exchange<T>(
  address: NodeEndpoint,
  answerMsMax: number,
  credentials: PeerCredentials,
  encode: (out: OutBuffer) => void,
  decode: Decode<T>,
): Promise<T> {
  const errorPrefix = `${address.host}:${address.port} did not answer: `;
  const call = await PeerCall.open(address, { credentials, answerMsMax, errorPrefix });
  return call.ask(encode, decode).finally(() => call.close());
}

/** Rejects if the node does not answer within `timeoutMs`. */
export async function askIdentity(
  address: NodeEndpoint,
  timeoutMs = PEER_HANDSHAKE_MS_MAX,
  credentials = NO_CREDENTIALS,
): Promise<BootstrapResponse> {
  const encode = (out: OutBuffer) => encodeBootstrapRequest(out, checksum);
  const response = await exchange(address, timeoutMs, credentials, encode, decodeBootstrapResponse);
  const { nodeId, diskId, record, zone } = response;
  // The decoded fields point into the socket's buffer, so they are copied.
  const kept = record === null ? null : copyOf(record, 0, record.length);
  return { nodeId, diskId: copyOf(diskId, 0, diskId.length), record: kept, zone };
}

/** A node's identity and committed members, in the form of its hello. Rejects if it has none. */
export async function askHello(
  address: NodeEndpoint,
  credentials: PeerCredentials,
): Promise<PeerHello> {
  const { nodeId, diskId, record } = await askIdentity(address, PEER_HANDSHAKE_MS_MAX, credentials);
  const read = record === null ? 'is missing' : decodeBootstrap(record);
  if (typeof read === 'string') {
    throw new Error(`the bootstrap record at ${address.host}:${address.port} ${read}`);
  }
  const { clusterId, featureLevel, membersIndex: index } = read;
  const hello = { version: PEER_VERSION, featureLevel, nodeId, clusterId, diskId };
  return index === 0
    ? hello
    : { ...hello, members: { index, record: encodeMembers(read.members) } };
}

/**
 * Resolves when the node has stored `record` durably, and rejects with the node's reason if it
 * refuses. After a timeout the outcome is unknown, and the same record may be offered again.
 */
export async function offerBootstrapRecord(
  address: NodeEndpoint,
  record: Uint8Array,
  timeoutMs = PEER_HANDSHAKE_MS_MAX,
  credentials = NO_CREDENTIALS,
): Promise<void> {
  const encode = (out: OutBuffer) => encodeBootstrapRecord(out, record, checksum);
  const stored = await exchange(address, timeoutMs, credentials, encode, decodeBootstrapStored);
  if (stored.isStored) return;
  throw new Error(`${address.host}:${address.port} refused the bootstrap record: ${stored.reason}`);
}
