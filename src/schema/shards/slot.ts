/** The hash slot of a lock name, and sets of slots. The hash is part of the protocol. */

export const SLOTS = 65_536;
/** Bytes of a SlotSet. */
export const SLOT_SET_BYTES = SLOTS / 8;

/** A bitmap: slot n is bit n % 8 of byte n / 8, counted from the lowest bit. */
export type SlotSet = Uint8Array;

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
export function slotOfTag(bytes: Uint8Array, offset = 0, length = bytes.length): number {
  const end = offset + length;
  let open = offset;
  while (open < end && bytes[open] !== OPEN) open += 1;
  let close = open + 1;
  while (close < end && bytes[close] !== CLOSE) close += 1;
  return close < end && close > open + 1 ? crcOf(bytes, open + 1, close) : -1;
}

/** The slot of a name's tag, or else of the whole name. `jobs/7` gives 49329. */
export function slotOf(bytes: Uint8Array, offset = 0, length = bytes.length): number {
  const tagged = slotOfTag(bytes, offset, length);
  return tagged >= 0 ? tagged : crcOf(bytes, offset, offset + length);
}

export function noSlots(): SlotSet {
  return new Uint8Array(SLOT_SET_BYTES);
}

export function hasSlot(slots: SlotSet, slot: number): boolean {
  return ((slots[slot >> 3] as number) & (1 << (slot & 7))) !== 0;
}

/** Adds the slots from `start` up to, but not including, `end`. */
export function addSlots(slots: SlotSet, start: number, end = start + 1): SlotSet {
  for (let slot = start; slot < end; slot += 1) {
    slots[slot >> 3] = (slots[slot >> 3] as number) | (1 << (slot & 7));
  }
  return slots;
}
