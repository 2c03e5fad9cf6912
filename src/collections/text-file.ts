/** Decodes the text files that users give, all of which must be UTF-8. */

/** This directory is checked without the types of Node. */
declare const TextDecoder: new (...options: unknown[]) => { decode(bytes: Uint8Array): string };

/** ASCII in UTF-16 is valid UTF-8. One raw key of 32 bytes in 10^12 has such a run. */
export const UTF16_RUN = /(?:[\t-~]\0){5}/;
export const IN_UTF16 =
  'is UTF-16; save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8 ' +
  '(-f UTF-16BE if its first byte is zero)';

/** Its message continues a sentence that begins with the file's name. */
export class NotUtf8 extends Error {}

/** The text without a byte order mark. Throws NotUtf8. */
export function decodeText(bytes: Uint8Array): string {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    if (!UTF16_RUN.test(text)) return text;
  } catch {
    // The cause is found below.
  }
  const lossy = new TextDecoder().decode(bytes);
  if (UTF16_RUN.test(lossy)) throw new NotUtf8(IN_UTF16);
  const line = lossy.slice(0, lossy.indexOf('\ufffd')).split('\n').length;
  throw new NotUtf8(`is not UTF-8 in line ${line}; save it as UTF-8 text`);
}
