/** Conversions of byte strings such as ids. They allocate, so they are not for the hot path. */

const HEX_OF_BYTE = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));
const DIGIT_CODES = Uint8Array.from('0123456789abcdef', (digit) => digit.charCodeAt(0));
const ID_CODES = Array.from({ length: 32 }, () => 0);

/** Unlike `instanceof`, this knows a Buffer where jsdom has replaced the global Uint8Array. */
export function isBytes(value: unknown): value is Uint8Array {
  if (value instanceof Uint8Array) return true;
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array';
}

/** Lower-case hexadecimal, two digits per byte. */
export function hexOf(bytes: Uint8Array): string {
  if (bytes.length === 16) return hexOfId(bytes);
  let text = '';
  for (const byte of bytes) text += HEX_OF_BYTE[byte];
  return text;
}

/** Makes one flat string. Concatenation makes a tree, which V8 must flatten at its first use. */
function hexOfId(bytes: Uint8Array): string {
  for (let at = 0; at < 16; at += 1) {
    ID_CODES[2 * at] = DIGIT_CODES[bytes[at]! >> 4]!;
    ID_CODES[2 * at + 1] = DIGIT_CODES[bytes[at]! & 0xf]!;
  }
  return String.fromCharCode(...ID_CODES);
}

/** The first 16 bytes as four big-endian u32. */
export function wordsOf(bytes: Uint8Array): Uint32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return Uint32Array.from([0, 4, 8, 12], (offset) => view.getUint32(offset));
}
