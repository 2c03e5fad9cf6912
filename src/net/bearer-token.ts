/**
 * Makes and hashes bearer tokens. A token has 256 random bits, so a plain SHA-256 cannot be
 * inverted and needs no salt.
 */
import { createHash, randomBytes } from 'node:crypto';

const TOKEN_RANDOM_BYTES = 32;
const TOKEN_ID_BYTES = 8;

export interface NewToken {
  /** The secret. It is shown once and stored nowhere. */
  readonly token: string;
  readonly hash: Uint8Array;
  /** 16 hexadecimal digits, which name the token in lists and revocations. */
  readonly id: string;
}

export function hashToken(token: Uint8Array | string): Buffer {
  return createHash('sha256').update(token).digest();
}

/** The id by which lists and revocations name `token`. */
export function tokenIdOf(token: string): string {
  return hashToken(token).toString('hex', 0, TOKEN_ID_BYTES);
}

/** The prefix lets secret scanners recognise a token. */
export function newToken(): NewToken {
  const token = `hf_${randomBytes(TOKEN_RANDOM_BYTES).toString('base64url')}`;
  return { token, hash: hashToken(token), id: tokenIdOf(token) };
}

/** Hides the tokens in a message that quotes what a user typed. */
export function withoutTokens(text: string): string {
  return text.replace(/hf_[\w-]{43}/g, 'hf_…').replace(/\beyJ[\w-]+\.[\w-]+\.[\w-]+/g, 'eyJ…');
}
