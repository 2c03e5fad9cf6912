/** On whose behalf an upstream sends its requests. */
import {
  type Credential,
  type Identity,
  NO_CREDENTIAL,
} from '../../replica/connections/identity.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { FORWARDER_NAME, VERSION_WITH_SHARDS } from '../../wire/client/handshake.js';
import type { PackValue } from '../../wire/msgpack/writer.js';

export interface UpstreamCaller {
  readonly credential: Credential;
  /** The bearer token itself, which the leader checks again; null for none. */
  readonly token: Uint8Array | null;
}

export const ANONYMOUS_CALLER: UpstreamCaller = { credential: NO_CREDENTIAL, token: null };
export const NODE_CALLER: UpstreamCaller = {
  credential: { ...NO_CREDENTIAL, isNode: true },
  token: null,
};

/** The Hello of a forwarding connection. Without credentials it is one that every version knows. */
export function forwardHello({ credential, token }: UpstreamCaller): PackValue[] {
  return operationOf(Commands.Hello, {
    versionMax: VERSION_WITH_SHARDS,
    clientName: credential.isNode ? 'node' : FORWARDER_NAME,
    credential: token,
    certificate: token === null ? credential.certificateName : null,
    asNode: credential.isNode || null,
    certificateUris: token === null ? credential.certificateUris : null,
    callerAddress: credential.address,
  });
}

/**
 * Drops a certificate's common name if a CA of --tls-client-ca issued it and a URI identified the
 * caller. The leader cannot see the CA, and would accept the name once the URI's binding is gone.
 */
export function forwardable(credential: Credential, { kind, name }: Identity): Credential {
  const isUnused =
    credential.isOfClientCa && kind === 'named' && name !== credential.certificateName;
  return isUnused ? { ...credential, certificateName: null } : credential;
}

/** The same caller with its address, which then needs a connection of its own. */
export function withAddress(
  { credential, token }: UpstreamCaller,
  address: string,
): UpstreamCaller {
  return { credential: { ...credential, address }, token };
}

/** Callers with the same key may share a connection. It is '' for an anonymous one. */
export function keyOfCaller({ credential }: UpstreamCaller): string {
  const { tokenHash, certificateName, certificateUris, isOfClientCa, address } = credential;
  const hasCertificate = certificateName !== null || certificateUris !== undefined;
  const key =
    tokenHash ??
    (hasCertificate ? JSON.stringify([certificateName, certificateUris, isOfClientCa]) : '');
  return address === undefined ? key : `${key}@${address}`;
}
