/**
 * Reads sizes as people type them: 512MiB, 10MB, 1.5G.
 *
 * kB, MB, GB and TB count in thousands. KiB, Ki and K count in 1,024s, as do the larger units of
 * these forms, because systemd and Docker read a single letter so.
 */
const LETTERS = 'kmgt';
const SIZE = /^(\d{1,16}(?:\.\d{1,6})?) ?(?:([kmgt])(i?)(b?)|b)$/i;

/** The bytes of a number with a unit; NaN for any other text. */
export function bytesOf(text: string): number {
  const [, number, letter, binary, byte] = SIZE.exec(text) ?? [];
  const power = letter === undefined ? 0 : LETTERS.indexOf(letter.toLowerCase()) + 1;
  return Math.round(Number(number) * (byte && !binary ? 1_000 : 1_024) ** power);
}
