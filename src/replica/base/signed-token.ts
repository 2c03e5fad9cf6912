/** A JSON Web Token as the replica sees it. The server checks its signature, outside any turn. */
import type { IssuerRecord } from '../../core/locks/access/records.js';
import { CREDENTIAL_BYTES_MAX } from '../../limits.js';

/** Why a token is refused, by the label of its metric. The caller is told this text. */
export const TOKEN_FAULTS = {
  oversized: `it is longer than ${CREDENTIAL_BYTES_MAX} bytes`,
  malformed: 'it is not a well-formed JSON Web Token with an expiry time',
  algorithm: 'it is unsigned, or not signed with an asymmetric algorithm',
  issuer: 'its issuer is not configured',
  audience: 'it is for another audience',
  expired: 'it has expired',
  not_yet_valid: 'it is not valid yet',
  unknown_key: 'the node has no key of the issuer that fits it',
  keys_unavailable: 'the node could not fetch the keys of its issuer in time',
  signature: 'its signature is wrong',
  unbound: 'its claims are bound to no principal that may log in with a token',
  overloaded: 'too many tokens are waiting to be checked',
} as const;
export type TokenFault = keyof typeof TOKEN_FAULTS;

export type Claims = Readonly<Record<string, unknown>>;

/** What a correctly signed token says. */
export interface Verified {
  /** The names of the issuers that its claims `iss` and `aud` fitted. */
  readonly issuers: ReadonlyMap<string, IssuerRecord>;
  /** Identifies the public key that verified it. */
  readonly key: string;
  readonly claims: Claims;
  /** Wall clock. */
  readonly expiryMs: number;
}

export class SignedToken {
  private readonly waiting: (() => void)[] = [];

  constructor(public result: Verified | TokenFault | null = null) {}

  get isPending(): boolean {
    return this.result === null;
  }

  get verified(): Verified | null {
    return typeof this.result === 'object' ? this.result : null;
  }

  /** Only while it is pending. */
  onSettled(then: () => void): void {
    this.waiting.push(then);
  }

  settle(result: Verified | TokenFault): void {
    this.result = result;
    for (const then of this.waiting.splice(0)) then();
  }
}

/** What one node knows of an issuer's keys. */
export interface KeyStatus {
  readonly keyIds: readonly string[];
  /** Why the last fetch failed; '' if it did not. */
  readonly fault: string;
}

export interface TokenVerifier {
  /** Undefined for a token of another form. `hash` is the token's SHA-256. */
  check(token: Uint8Array, hash: string): SignedToken | undefined;
  hasKey(issuer: IssuerRecord, key: string): boolean;
  statusOf(issuer: IssuerRecord): KeyStatus;
  /** The field to blame and the reason, or null if keys can come from there. */
  sourceFault(source: Pick<IssuerRecord, 'jwksUrl' | 'jwks'>): [string, string] | null;
  onRefused(fault: TokenFault): void;
}
