/**
 * Splits DER into its elements without decoding them. Node has no API for revocation lists. For
 * 100,000 entries, X509Crl of @peculiar/x509 takes 4.2 s of CPU time in one call and 690 MiB,
 * against 0.25 s here in short turns. By default it also refuses a list of 5,000.
 */

export const Tag = {
  Integer: 0x02,
  UtcTime: 0x17,
  GeneralizedTime: 0x18,
  Sequence: 0x30,
  Explicit0: 0xa0,
} as const;

export interface Element {
  readonly tag: number;
  /** With the tag and the length. */
  readonly whole: Buffer;
  readonly content: Buffer;
}

/** Throws RangeError if the bytes end within the element. */
export function elementAt(bytes: Buffer, at = 0): Element {
  const first = bytes.readUInt8(at + 1);
  const lengthBytes = first < 0x80 ? 0 : first - 0x80;
  const start = at + 2 + lengthBytes;
  const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, lengthBytes));
  if (end > bytes.length) throw new RangeError('a DER element is cut off');
  return {
    tag: bytes.readUInt8(at),
    whole: bytes.subarray(at, end),
    content: bytes.subarray(start, end),
  };
}

export function* elementsIn(bytes: Buffer): Generator<Element> {
  for (let at = 0; at < bytes.length; ) {
    const element = elementAt(bytes, at);
    at += element.whole.length;
    yield element;
  }
}
