/** The security port of a simulated node, and what a run's callers and their checker share. */

import { createHash } from 'node:crypto';
import { SignedToken, type TokenVerifier } from '../../src/replica/base/signed-token.js';
import type { SecurityPort } from '../../src/replica/ports.js';
import type { Replica } from '../../src/replica/replica.js';
import type { World } from './world.js';

export function hashOf(token: Uint8Array | string): string {
  return createHash('sha256').update(token).digest('hex');
}

/** Every node has the same wall clock, which is 1 ms past 1970 when a run begins. */
export function unixMsAt(trueUs: number): number {
  return 1 + Math.floor(trueUs / 1_000);
}

export const ISSUER = 'ci';

/** A signed token is `ISSUER.SUBJECT.EXPIRY`. Its check takes time, and always succeeds. */
function simVerifier(world: World, replicaOf: () => Replica | null): TokenVerifier {
  const check = (token: Uint8Array): SignedToken | undefined => {
    const [name = '', sub, expiry] = Buffer.from(token).toString().split('.');
    if (sub === undefined) return undefined;
    const replica = replicaOf();
    const issuer = replica?.access.issuers.get(name);
    if (issuer === undefined) return new SignedToken('issuer');
    const signed = new SignedToken();
    const issuers = new Map([[name, issuer]]);
    world.after(world.between(100, 20_000), () => {
      if (replicaOf() === replica)
        signed.settle({ issuers, key: '', claims: { sub }, expiryMs: Number(expiry) });
    });
    return signed;
  };
  return {
    check,
    hasKey: () => true,
    statusOf: () => ({ keyIds: [], fault: '' }),
    sourceFault: () => null,
    onRefused: () => undefined,
  };
}

/**
 * All addresses count as loopback, and all members as connected by TLS. They have master keys
 * while authentication is on.
 */
export function simSecurity(
  world: World,
  wasAuthEnabled: boolean,
  submit: SecurityPort['submit'],
  replicaOf: () => Replica | null,
): SecurityPort {
  return {
    wasAuthEnabled,
    hashToken: hashOf,
    unixMs: () => unixMsAt(world.nowUs),
    exposedAddress: () => null,
    plainMembers: () => [],
    unencryptedMembers: () => (replicaOf()?.access.isAuthEnabled ? [] : [1]),
    submit,
    submitUses: submit,
    verifier: simVerifier(world, replicaOf),
    onUnauthenticated: () => undefined,
  };
}

/** One request of a caller with credentials. It is sent once. */
export interface Attempt {
  readonly kind: number;
  /** Its request id, which no other attempt has; '' for a query. */
  readonly id: string;
  /** The lock of an acquire, a force-release or a get; else ''. */
  readonly name: string;
  /** The hash of the token that its connection presented, or a signed token; null for none. */
  readonly tokenHash: string | null;
  readonly sentUs: number;
  /** `wasInTouch`: the node that refused a hello knew the current leader. */
  reply?: { readonly code: number; readonly atUs: number; readonly wasInTouch: boolean };
}

export class AccessHistory {
  readonly attempts: Attempt[] = [];
  /** The changes that the operator was told of, in that order. */
  readonly acknowledged: { readonly revision: number; readonly atUs: number }[] = [];
}
