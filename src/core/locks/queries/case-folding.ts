/**
 * Folds the case of the Latin, Greek, Cyrillic and Armenian letters outside ASCII, in UTF-8 and in
 * place. It depends on no locale. The blocks are fixed, so that the letters that a new version of
 * Unicode adds elsewhere do not change a result.
 */

/** The first and last code point of each range. UTF-8 has two bytes in one, three in the other. */
const RANGES = [
  [0x80, 0x58f],
  [0x1e00, 0x1fff],
] as const;
const [FINAL_SIGMA, SIGMA] = [0x3c2, 0x3c3];

/** The lower case of a code point; 0 if it has none, or none of the same length in UTF-8. */
const FOLDED = new Uint16Array(0x2000);
for (const [first, last] of RANGES) {
  for (let point = first; point <= last; point += 1) {
    const lower = String.fromCharCode(point).toLowerCase().charCodeAt(0);
    if (lower !== point && lower >= first && lower <= last) FOLDED[point] = lower;
  }
}
FOLDED[FINAL_SIGMA] = SIGMA;

/** Folds the first `length` bytes, which must be valid UTF-8. ASCII stays as it is. */
export function foldBeyondAscii(bytes: Uint8Array, length: number): void {
  for (let at = 0; at < length; at += 1) {
    const lead = bytes[at] as number;
    // Only these lead bytes begin a code point of the table.
    if (lead < 0xc2 || lead > 0xe1) continue;
    const last = at + (lead < 0xe0 ? 1 : 2);
    let point = lead & 0x1f;
    for (let next = at + 1; next <= last; next += 1) {
      point = (point << 6) | ((bytes[next] as number) & 0x3f);
    }
    let folded = FOLDED[point] as number;
    if (folded === 0) continue;
    for (let next = last; next > at; next -= 1) {
      bytes[next] = 0x80 | (folded & 0x3f);
      folded >>= 6;
    }
    bytes[at] = (lead & 0xe0) | folded;
  }
}
