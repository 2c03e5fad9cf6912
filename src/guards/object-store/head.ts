/**
 * The head of a guarded object: a small object that names the data, the lock and the highest token.
 *
 * Each head contains a nonce. S3 derives the ETag from the content alone, so if a newer holder
 * rewrote identical bytes, an older holder's delayed conditional write would still match.
 */
import { assert } from '../../collections/assert.js';

const VERSION = 1;
const TAG_LENGTH = 12;
const WRITES_KEPT = 32;

export interface Head {
  readonly lock: string;
  /** Highest exclusive or barrier token. */
  readonly token: number;
  /** Highest shared token; absent or 0 for none. Earlier versions drop it when they write. */
  readonly sharedToken?: number;
  readonly nonce: string;
  /** The key of the data object; null before the first write and after a removal. */
  readonly data: string | null;
  readonly contentType: string;
  /** The tags of the last writes and removals, newest first. Earlier versions drop it. */
  readonly writes?: readonly string[];
}

/** A tag is the random end of a write's data key, or of a removal's nonce. */
export function tagOf(text: string): string {
  return text.slice(-TAG_LENGTH);
}

/** The tags of the writes that led to this head, as far as they are known. Never empty. */
export function writesOf(head: Head | null): readonly string[] {
  return head === null ? ['none'] : (head.writes ?? [tagOf(head.data ?? head.nonce)]);
}

/** The tags of `writesOf(head)`, with a new write's `tag` in front. */
export function writesAfter(head: Head | null, tag: string): readonly string[] {
  return [tag, ...writesOf(head)].slice(0, WRITES_KEPT);
}

export function encodeHead(head: Head): Uint8Array {
  assert(Number.isSafeInteger(head.token) && head.token >= 0, `token is ${head.token}`);
  const { sharedToken = 0, ...rest } = head;
  assert(Number.isSafeInteger(sharedToken) && sharedToken >= 0, `sharedToken is ${sharedToken}`);
  const fields = sharedToken === 0 ? rest : head;
  return new TextEncoder().encode(JSON.stringify({ holdfast: VERSION, ...fields }));
}

/** Returns null if the bytes are not a head, such as an unguarded object or a later version. */
export function decodeHead(body: Uint8Array): Head | null {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch {
    return null; // not JSON
  }
  if (typeof value !== 'object' || value === null) return null;
  const fields = value as Record<string, unknown>;
  const { holdfast, lock, token, sharedToken = 0, nonce, data, contentType, writes } = fields;
  const isHead =
    holdfast === VERSION &&
    typeof lock === 'string' &&
    Number.isSafeInteger(token) &&
    Number.isSafeInteger(sharedToken) &&
    typeof nonce === 'string' &&
    (data === null || typeof data === 'string') &&
    typeof contentType === 'string';
  if (!isHead) return null;
  const known = Array.isArray(writes) && writes.length > 0 ? { writes } : {};
  const head = { lock, token: token as number, nonce, data, contentType, ...known };
  return sharedToken === 0 ? head : { ...head, sharedToken: sharedToken as number };
}
