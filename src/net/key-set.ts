/** Reads a JSON Web Key Set (RFC 7517), and keeps the public keys that can verify a signature. */
import { createHash, createPublicKey, type JsonWebKey } from 'node:crypto';

const KEYS_MAX = 64;
const RSA_BITS_MIN = 2_048;
const RSA_BITS_MAX = 8_192;
const CURVES: readonly unknown[] = ['P-256', 'P-384', 'P-521', 'Ed25519'];
/** Two names of one algorithm (RFC 9864), which is the only one that an Ed25519 key has. */
const EDWARDS_NAMES: readonly unknown[] = ['EdDSA', 'Ed25519'];
/** A SPIFFE trust bundle marks keys for tokens as `jwt-svid`, and those of CAs as `x509-svid`. */
const USES: readonly unknown[] = ['sig', 'jwt-svid'];

export interface PublicKey {
  /** The same for the same key, whatever its `kid`. */
  readonly fingerprint: string;
  /** Without members that verification does not need, such as certificates. */
  readonly jwk: JsonWebKey & { readonly kid?: string; readonly alg?: string };
}

function isForTokens({ use = 'sig', key_ops: operations = ['verify'] }: JsonWebKey): boolean {
  return USES.includes(use) && Array.isArray(operations) && operations.includes('verify');
}

function publicKeyOf(given: JsonWebKey): PublicKey | [] {
  const { kid, alg } = given;
  try {
    const key = createPublicKey({ key: given, format: 'jwk' });
    const bare = key.export({ format: 'jwk' });
    const bits = key.asymmetricKeyDetails?.modulusLength ?? 0;
    if (!CURVES.includes(bare.crv) && (bits < RSA_BITS_MIN || bits > RSA_BITS_MAX)) return [];
    const isImplied = bare.crv === 'Ed25519' && EDWARDS_NAMES.includes(alg);
    return {
      fingerprint: createHash('sha256').update(JSON.stringify(bare)).digest('base64'),
      jwk: {
        ...bare,
        ...(typeof kid === 'string' && { kid }),
        ...(typeof alg === 'string' && !isImplied && { alg }),
      },
    };
  } catch {
    // RFC 7517 §5: a key of an unknown kind is ignored.
    return [];
  }
}

/**
 * The usable keys, or the end of a sentence that says what is wrong. It quotes nothing.
 *
 * @param mayBeEmpty true to accept a set without a usable key
 */
export function readKeySet(text: string, mayBeEmpty = false): PublicKey[] | string {
  let keys: unknown;
  try {
    keys = JSON.parse(text.trim())?.keys;
  } catch {
    return 'is not JSON';
  }
  if (!Array.isArray(keys)) return 'is not a JSON Web Key Set, which is {"keys":[KEY,…]}';
  if (keys.length > KEYS_MAX) return `has more than ${KEYS_MAX} keys`;
  const all: JsonWebKey[] = keys.map(Object);
  if (all.some((key) => 'd' in key || 'p' in key || 'k' in key)) {
    return 'contains a private or symmetric key; give public keys only';
  }
  const signing = all.filter(isForTokens);
  const usable = signing.flatMap(publicKeyOf);
  if (usable.length > 0 || mayBeEmpty) return usable;
  if (all.length === 0) return 'has no signing key, because it is empty';
  if (signing.length === 0) {
    const uses = USES.join(' or ');
    return `has no signing key: "use" must be ${uses}, and "key_ops" must allow verify`;
  }
  return `has no signing key of RSA with ${RSA_BITS_MIN} bits or more, or of ${CURVES.join(', ')}`;
}

export function keySetText(keys: readonly PublicKey[]): string {
  return JSON.stringify({ keys: keys.map(({ jwk }) => jwk) });
}
