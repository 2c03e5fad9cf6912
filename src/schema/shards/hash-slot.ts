/** The hash slot of a lock name, and sets of slots. The hash is part of the protocol. */

export const HASH_SLOTS = 65_536;
/** Bytes of a HashSlotSet. */
export const HASH_SLOT_SET_BYTES = HASH_SLOTS / 8;

/** A bitmap: slot n is bit n % 8 of byte n / 8, counted from the lowest bit. */
export type HashSlotSet = Uint8Array;

const OPEN = 0x7b;
const CLOSE = 0x7d;
const POLYNOMIAL = 0x1021;

const REMAINDERS = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit += 1) crc = (crc << 1) ^ ((crc & 0x8000) === 0 ? 0 : POLYNOMIAL);
  return crc;
});

/** CRC-16/XMODEM. */
function crcOf(bytes: Uint8Array, start: number, end: number): number {
  let crc = 0;
  for (let at = start; at < end; at += 1) {
    crc = ((crc << 8) & 0xffff) ^ (REMAINDERS[(crc >> 8) ^ (bytes[at] as number)] as number);
  }
  return crc;
}

/** The slot of the text between the first `{` and the next `}`; -1 if there is no such text. */
export function hashSlotOfTag(bytes: Uint8Array, offset = 0, length = bytes.length): number {
  const end = offset + length;
  let open = offset;
  while (open < end && bytes[open] !== OPEN) open += 1;
  let close = open + 1;
  while (close < end && bytes[close] !== CLOSE) close += 1;
  return close < end && close > open + 1 ? crcOf(bytes, open + 1, close) : -1;
}

/** The slot of a name's tag, or else of the whole name. `jobs/7` gives 49329. */
export function hashSlotOf(bytes: Uint8Array, offset = 0, length = bytes.length): number {
  const tagged = hashSlotOfTag(bytes, offset, length);
  return tagged >= 0 ? tagged : crcOf(bytes, offset, offset + length);
}

export function noHashSlots(): HashSlotSet {
  return new Uint8Array(HASH_SLOT_SET_BYTES);
}

export function hasHashSlot(slots: HashSlotSet, hashSlot: number): boolean {
  return ((slots[hashSlot >> 3] as number) & (1 << (hashSlot & 7))) !== 0;
}

/** Adds the slots from `start` up to, but not including, `end`. */
export function addHashSlots(slots: HashSlotSet, start: number, end = start + 1): HashSlotSet {
  for (let hashSlot = start; hashSlot < end; hashSlot += 1) {
    slots[hashSlot >> 3] = (slots[hashSlot >> 3] as number) | (1 << (hashSlot & 7));
  }
  return slots;
}
