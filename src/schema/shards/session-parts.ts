/**
 * The first part of a session keeps the credentials of its parts in other shards, so that its own
 * id and secret are enough to take all of them over. An entry is a shard's number, an id and a
 * secret, and a list has at most one for each shard.
 */
const ID_BYTES = 16;
export const PART_BYTES = 1 + 2 * ID_BYTES;

export interface PartEntry {
  readonly shard: number;
  readonly session: Uint8Array;
  readonly secret: Uint8Array;
}

export function packPart({ shard, session, secret }: PartEntry): Uint8Array {
  return Uint8Array.of(shard, ...session, ...secret);
}

export function unpackParts(list: Uint8Array): PartEntry[] {
  return Array.from({ length: Math.floor(list.length / PART_BYTES) }, (_, at) => {
    const entry = list.subarray(at * PART_BYTES, (at + 1) * PART_BYTES);
    const [session, secret] = [entry.slice(1, 1 + ID_BYTES), entry.slice(1 + ID_BYTES)];
    return { shard: entry[0] as number, session, secret };
  });
}

/** Returns `list` with `entry` in place of the earlier one of its shard. */
export function withPart(list: Uint8Array, entry: Uint8Array): Uint8Array {
  const others = unpackParts(list).filter(({ shard }) => shard !== entry[0]);
  return Uint8Array.of(...others.flatMap((other) => [...packPart(other)]), ...entry);
}
