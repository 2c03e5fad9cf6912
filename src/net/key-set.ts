/** Reads a JSON Web Key Set (RFC 7517), and keeps the public keys that can verify a signature. */
import { createHash, createPublicKey, type JsonWebKey } from 'node:crypto';

const KEYS_MAX = 64;
const RSA_BITS_MIN = 2_048;
const RSA_BITS_MAX = 8_192;
const CURVES: readonly unknown[] = ['P-256', 'P-384', 'P-521', 'Ed25519'];

export interface PublicKey {
  /** The same for the same key, whatever its `kid`. */
  readonly fingerprint: string;
  /** Without members that verification does not need, such as certificates. */
  readonly jwk: JsonWebKey & { readonly kid?: string; readonly alg?: string };
}

function publicKeyOf(given: JsonWebKey): PublicKey | [] {
  const { kid, alg, use = 'sig', key_ops: operations = ['verify'] } = given;
  if (use !== 'sig' || !Array.isArray(operations) || !operations.includes('verify')) return [];
  try {
    const key = createPublicKey({ key: given, format: 'jwk' });
    const bare = key.export({ format: 'jwk' });
    const bits = key.asymmetricKeyDetails?.modulusLength ?? 0;
    if (!CURVES.includes(bare.crv) && (bits < RSA_BITS_MIN || bits > RSA_BITS_MAX)) return [];
    return {
      fingerprint: createHash('sha256').update(JSON.stringify(bare)).digest('base64'),
      jwk: {
        ...bare,
        ...(typeof kid === 'string' && { kid }),
        ...(typeof alg === 'string' && { alg }),
      },
    };
  } catch {
    // RFC 7517 §5: a key of an unknown kind is ignored.
    return [];
  }
}

/** At least one key, or the end of a sentence that says what is wrong. It quotes nothing. */
export function readKeySet(text: string): PublicKey[] | string {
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
  const usable = all.flatMap(publicKeyOf);
  if (usable.length > 0) return usable;
  return `has no signing key of RSA with ${RSA_BITS_MIN} bits or more, or of ${CURVES.join(', ')}`;
}

export function keySetText(keys: readonly PublicKey[]): string {
  return JSON.stringify({ keys: keys.map(({ jwk }) => jwk) });
}
