/** The frame with which a follower opens a relay, and describes the caller at its other end. */
import { OutBuffer } from '../msgpack/out-buffer.js';
import { unpackValue } from '../msgpack/values.js';
import { writeValue } from '../msgpack/writer.js';
import {
  beginPeerFrame,
  type Checksum,
  decodePeerHello,
  encodePeerHello,
  endPeerFrame,
  PEER_HEADER_BYTES,
  type PeerHello,
  PeerKind,
} from './messages.js';

interface CallerChain {
  readonly caKeys: readonly string[];
  readonly possibleKeys?: readonly string[];
  readonly revocationIds: readonly string[];
  readonly expiryMs: number;
}

/** What the follower's port saw. No field can say that the caller is a node. */
export interface RelayedCaller {
  readonly address: string;
  readonly isTls: boolean;
  readonly certificateName: string | null;
  readonly certificateUris?: string | undefined;
  readonly certificateFault?: string;
  readonly expiryMs?: number;
  readonly chain?: CallerChain;
}

export interface RelayHello {
  readonly hello: PeerHello;
  readonly caller: RelayedCaller;
}

/** Layout: kind, then a MessagePack array that begins with the body of the follower's hello. */
export function encodeRelayHello(
  out: OutBuffer,
  { hello, caller }: RelayHello,
  checksum: Checksum,
): void {
  const own = new OutBuffer();
  encodePeerHello(own, hello, checksum);
  const { chain } = caller;
  const position = beginPeerFrame(out, PeerKind.RelayHello);
  writeValue(out, [
    own.bytes.subarray(PEER_HEADER_BYTES, own.length),
    caller.address,
    caller.isTls,
    caller.certificateName,
    caller.certificateUris ?? null,
    caller.certificateFault ?? null,
    caller.expiryMs ?? null,
    chain ? [chain.caKeys, chain.possibleKeys ?? null, chain.revocationIds, chain.expiryMs] : null,
  ]);
  endPeerFrame(out, position, checksum);
}

/** The relay hello in the body `start` … `end`, or null. Further elements are ignored. */
export function decodeRelayHello(bytes: Uint8Array, start: number, end: number): RelayHello | null {
  const [own, ...fields] = elementsOf(unpackValue(bytes, start + 1, end));
  if (bytes[start] !== PeerKind.RelayHello || !(own instanceof Uint8Array)) return null;
  const hello = decodePeerHello(own, 0, own.length);
  const caller = callerOf(fields);
  return hello && caller && { hello, caller };
}

function callerOf(fields: readonly unknown[]): RelayedCaller | null {
  const [address, isTls, certificateName, uris, fault, expiryMs, chainRow] = fields;
  if (typeof address !== 'string' || typeof isTls !== 'boolean') return null;
  if (!isTextOrNil(certificateName) || !isTextOrNil(uris) || !isTextOrNil(fault)) return null;
  if (expiryMs !== null && typeof expiryMs !== 'number') return null;
  if (!isTls) return { address, isTls, certificateName: null };
  const chain = chainOf(chainRow);
  // Without its chain, a certificate could not be revoked.
  if (chain === null && (certificateName ?? uris ?? chainRow) !== null) return null;
  return {
    address,
    isTls,
    certificateName,
    ...(uris !== null && { certificateUris: uris }),
    ...(fault !== null && { certificateFault: fault }),
    ...(expiryMs !== null && { expiryMs }),
    ...(chain !== null && { chain }),
  };
}

function chainOf(row: unknown): CallerChain | null {
  const [caKeys, possibleKeys, revocationIds, expiryMs] = elementsOf(row);
  if (!areTexts(caKeys) || !areTexts(revocationIds) || typeof expiryMs !== 'number') return null;
  if (possibleKeys === null) return { caKeys, revocationIds, expiryMs };
  return areTexts(possibleKeys) ? { caKeys, possibleKeys, revocationIds, expiryMs } : null;
}

function elementsOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function isTextOrNil(value: unknown): value is string | null {
  return value === null || typeof value === 'string';
}

function areTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string');
}
