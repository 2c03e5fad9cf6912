/** Lease and session ids as text. Outside `main`, two more digits give the number of the shard. */
import { placedId } from '../../schema/shards/placed-id.js';
import { badRequest } from '../errors.js';

const ID_DIGITS = 32;
const PLACED_ID = /^[0-9a-f]{32}([0-3][0-9a-f])?$/;

export interface PlacedId {
  readonly bytes: Uint8Array;
  /** The shard number is undefined if the id has only 32 digits. */
  readonly shard: number | undefined;
}

/** Returns a listed session, wait or lease with the shard's number appended to its ids. */
export function withPlacedIds<Row>(row: Row, shard: number): Row {
  if (shard === 0) return row;
  const placed = { ...row } as Record<string, unknown>;
  for (const key of ['id', 'sessionId', 'session_id', 'lease_id']) {
    const id = placed[key];
    if (typeof id === 'string' && id.length === ID_DIGITS) placed[key] = placedId(id, shard);
  }
  return placed as Row;
}

/** Throws BAD_REQUEST `field`. */
export function checkPlacedId(field: string, text: unknown): PlacedId {
  if (typeof text !== 'string' || !PLACED_ID.test(text)) {
    throw badRequest(field, `${field} is not 32 hexadecimal digits`);
  }
  return {
    bytes: new Uint8Array(Buffer.from(text.slice(0, ID_DIGITS), 'hex')),
    shard: text.length > ID_DIGITS ? Number.parseInt(text.slice(ID_DIGITS), 16) : undefined,
  };
}
