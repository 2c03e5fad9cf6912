/**
 * Marks an answer with its shard. Over HTTP, the id of a lease or session outside main ends in the
 * number of its shard.
 */
import { assert } from '../../collections/assert.js';

export const SHARD_ID_DIGITS = 34;

const ID = /^([0-9a-f]{32})([0-9a-f]{2})?$/i;
/** A quote inside a JSON string is escaped, so this matches no text of a user. */
const ID_MEMBER = /[{,]"(?:lease|session)_id":"[0-9a-fA-F]{32}(?=")/g;

/** Splits an id into its 32 digits and its shard number, if any. Returns null for other text. */
export function splitId(text: unknown): { id: string; shard: number | null } | null {
  const [, id, digits] = (typeof text === 'string' && ID.exec(text)) || [];
  return id === undefined ? null : { id, shard: digits ? Number.parseInt(digits, 16) : null };
}

/** Adds the shard's number to every lease and session id in a JSON text. */
export function withShardIds(json: string, shard: number): string {
  if (shard === 0) return json;
  assert(shard > 0 && shard <= 0xff, 'a shard number fits in two hexadecimal digits');
  const digits = shard.toString(16).padStart(2, '0');
  return json.replace(ID_MEMBER, (member) => member + digits);
}

/** Adds the member `shard` to the text of a JSON object. A shard's name needs no escapes. */
export function withShardName(json: string, name: string): string {
  return json.endsWith('}') && json !== '{}' ? `${json.slice(0, -1)},"shard":"${name}"}` : json;
}
