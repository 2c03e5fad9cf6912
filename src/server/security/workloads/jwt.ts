/** Decodes and verifies one JSON Web Token. Keys and URLs in its header are never used. */
import { decodeProtectedHeader } from 'jose/decode/protected_header';
import { compactVerify } from 'jose/jws/compact/verify';
import { decodeJwt } from 'jose/jwt/decode';
import { MS_PER_S } from '../../../collections/units.js';
import type { PublicKey } from '../../../net/key-set.js';
import type { Claims, TokenFault } from '../../../replica/base/signed-token.js';

const ALGORITHMS = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
];
/** The issuer's clock may be this far ahead. An expiry gets no such allowance. */
const CLOCK_AHEAD_MS_MAX = 60_000;

/** What a token says of itself. */
export interface Unverified {
  readonly text: string;
  readonly keyId: unknown;
  readonly claims: Claims;
  readonly expiryMs: number;
}

/** Makes the checks that need no key, so that they cost no signature check. */
export function readJwt(text: string, unixMs: number): Unverified | TokenFault {
  try {
    const { alg = '', kid: keyId, crit } = decodeProtectedHeader(text);
    if (!ALGORITHMS.includes(alg) || text.endsWith('.')) return 'algorithm';
    const claims = decodeJwt(text);
    const { exp = Number.NaN, nbf = 0 } = claims;
    if (!Number.isFinite(exp) || !Number.isFinite(nbf) || crit !== undefined) return 'malformed';
    const expiryMs = Math.min(exp * MS_PER_S, Number.MAX_SAFE_INTEGER);
    if (expiryMs <= unixMs) return 'expired';
    if (nbf * MS_PER_S > unixMs + CLOCK_AHEAD_MS_MAX) return 'not_yet_valid';
    return { text, keyId, claims, expiryMs };
  } catch {
    return 'malformed';
  }
}

/** The key that has signed the token. The computation runs on Node's thread pool. */
export async function signerOf(
  { text }: Unverified,
  keys: readonly PublicKey[],
): Promise<PublicKey | undefined> {
  for (const key of keys) {
    const verifying = compactVerify(text, key.jwk, { algorithms: ALGORITHMS });
    if (await verifying.then(Boolean, () => false)) return key;
  }
  return undefined;
}
