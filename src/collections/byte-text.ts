/** Strings with one character for each byte. They compare as their bytes do, and need no codec. */

/** A string with one character for each byte; '' for an absent range. */
export function byteText(bytes: Uint8Array, offset: number, length: number): string {
  if (offset < 0) return '';
  // A spread would go through the iterator, which is several times slower.
  return Reflect.apply(String.fromCharCode, null, bytes.subarray(offset, offset + length));
}

export function textBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** True if a range begins with `prefix`, which has one character for each byte. */
export function startsWithText(
  bytes: Uint8Array,
  offset: number,
  length: number,
  prefix: string,
): boolean {
  if (prefix.length > length) return false;
  let at = 0;
  while (at < prefix.length && prefix.charCodeAt(at) === bytes[offset + at]) at += 1;
  return at === prefix.length;
}
