/** `text` in both byte orders of UTF-16, with and without a byte order mark. */
export function inUtf16(text: string): Buffer[] {
  const littleEndian = [`\ufeff${text}`, text].map((each) => Buffer.from(each, 'utf16le'));
  return littleEndian.flatMap((bytes) => [bytes, Buffer.from(bytes).swap16()]);
}
