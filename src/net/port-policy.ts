/** What a node's listeners ask of the node: its certificate, and who may connect. */

import type { Origin } from '../replica/base/origin.js';
import type { CallerPlaces } from './caller-places.js';
import type { NodeCertificate } from './tls/node-certificate.js';

export type PortName = 'client' | 'http' | 'peer';

/** Why connections are refused or closed, by the label of their metric. */
export const REFUSALS = {
  full: 'the port has no room for another connection',
  address_limit: 'the address has as many connections as --connections-per-address allows',
  evicted: 'it had not completed its handshake, and its place was needed',
  timeout: 'it stalled',
  malformed: 'it sent malformed or oversized input',
  plain_text: 'it uses plain text, and TLS is required',
  tls_handshake: 'the TLS handshake failed',
  tls_abandoned: 'the caller closed during the TLS handshake',
  certificate: 'its certificate was not accepted',
  certificate_expired: 'the certificate that it was opened with has expired',
  certificate_revoked: 'its certificate was revoked, or its CA is no longer trusted',
  credentials: 'it may not take a backup',
} as const;
export type DropReason = keyof typeof REFUSALS;

/** The open connections of one port. */
export interface OpenPort {
  readonly plainTextCount: number;
  /** Closes the connections that the policy no longer allows. */
  review(): void;
  /** Closes the connections whose client certificate has expired by this wall-clock time. */
  closeExpired(unixMs: number): void;
  /** Closes the connections whose certificate the current CAs and revocation lists refuse. */
  closeDistrusted(): void;
}

export interface PortPolicy {
  /** Null for a node without TLS. A reload replaces the object. */
  readonly certificate: NodeCertificate | null;
  readonly isTlsRequired: boolean;
  /** True while authentication is on. Plain text then reaches the peer port only over loopback. */
  readonly wasAuthEnabled?: boolean;
  /** The bound for one source address on the client port and on the HTTP port. */
  readonly connectionsPerAddress: number;
  /** The bounds of those two ports. Without it, each has its own fixed bound. */
  readonly places?: CallerPlaces | undefined;
  isMember(nodeId: number): boolean;
  /** Always true while authentication is off. Null while the node cannot tell yet. */
  mayBackUp(origin: Origin, token: Uint8Array | null): boolean | null;
  /** Calls `then` once `mayBackUp` can judge this token, whose signature may need a check. */
  prepareToken?(origin: Origin, token: Uint8Array, then: () => void): void;
  /** Counts and logs a refusal. `detail` is for the operator only. */
  onRefused(port: PortName, refusal: DropReason, address: string, detail?: string): void;
  addPort(port: OpenPort): void;
  /** Called for work on a socket, since thousands of ready sockets delay the node's timers. */
  onSocketWork?(): void;
}

/** Plain text, and no restriction. */
export const OPEN_POLICY: PortPolicy = {
  certificate: null,
  isTlsRequired: false,
  connectionsPerAddress: Number.POSITIVE_INFINITY,
  isMember: () => false,
  mayBackUp: () => true,
  onRefused: () => undefined,
  addPort: () => undefined,
};
