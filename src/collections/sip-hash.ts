/**
 * SipHash-2-4 with 128-bit output for eight-byte messages, without allocation (Aumasson and
 * Bernstein, "SipHash: a fast short-input PRF", 2012). Lease ids, session ids and secrets are this
 * hash of a position, keyed with the entry's entropy, so one cannot be guessed from another. A
 * 64-bit word is held as two signed 32-bit halves.
 */

/** The phases take in the message and its length, and then give each half of the output. */
const PHASE_MESSAGE = 0;
const PHASE_LENGTH = 1;
const PHASES = 4;
const ROUNDS_INPUT = 2;
const ROUNDS_OUTPUT = 4;
/** The last block of an eight-byte message: its length in the top byte, upper half of 64 bits. */
const LENGTH_BLOCK_HIGH = 8 << 24;

/**
 * Hashes the message of eight bytes under the key of sixteen bytes.
 *
 * `key0` … `key3`: the key as four u32, little-endian words in the order of its bytes.
 * `message0`, `message1`: the message likewise. Any value that ToInt32 maps to the word will do.
 * `out`: four elements from `at` become the output, little-endian words in the order of its bytes,
 * signed: small integers to the engine, where half of all u32 are objects.
 */
export function sipHash128(
  key0: number,
  key1: number,
  key2: number,
  key3: number,
  message0: number,
  message1: number,
  out: Int32Array,
  at = 0,
): void {
  let low0 = key0 ^ 0x70736575;
  let high0 = key1 ^ 0x736f6d65;
  let low1 = key2 ^ 0x6e646f6d ^ 0xee;
  let high1 = key3 ^ 0x646f7261;
  let low2 = key0 ^ 0x6e657261;
  let high2 = key1 ^ 0x6c796765;
  let low3 = key2 ^ 0x79746573 ^ message0;
  let high3 = key3 ^ 0x74656462 ^ message1;
  let swap = 0;
  for (let phase = 0, to = at; phase < PHASES; phase += 1) {
    for (let left = phase <= PHASE_LENGTH ? ROUNDS_INPUT : ROUNDS_OUTPUT; left > 0; left -= 1) {
      // v0 += v1; v1 = (v1 <<< 13) ^ v0; v0 <<<= 32. A sum below a summand has a carry.
      swap = (low0 + low1) | 0;
      high0 = (high0 + high1 + +(swap >>> 0 < low0 >>> 0)) | 0;
      low0 = swap;
      swap = (low1 << 13) | (high1 >>> 19);
      high1 = ((high1 << 13) | (low1 >>> 19)) ^ high0;
      low1 = swap ^ low0;
      swap = low0;
      low0 = high0;
      high0 = swap;
      // v2 += v3; v3 = (v3 <<< 16) ^ v2.
      swap = (low2 + low3) | 0;
      high2 = (high2 + high3 + +(swap >>> 0 < low2 >>> 0)) | 0;
      low2 = swap;
      swap = (low3 << 16) | (high3 >>> 16);
      high3 = ((high3 << 16) | (low3 >>> 16)) ^ high2;
      low3 = swap ^ low2;
      // v0 += v3; v3 = (v3 <<< 21) ^ v0.
      swap = (low0 + low3) | 0;
      high0 = (high0 + high3 + +(swap >>> 0 < low0 >>> 0)) | 0;
      low0 = swap;
      swap = (low3 << 21) | (high3 >>> 11);
      high3 = ((high3 << 21) | (low3 >>> 11)) ^ high0;
      low3 = swap ^ low0;
      // v2 += v1; v1 = (v1 <<< 17) ^ v2; v2 <<<= 32.
      swap = (low2 + low1) | 0;
      high2 = (high2 + high1 + +(swap >>> 0 < low2 >>> 0)) | 0;
      low2 = swap;
      swap = (low1 << 17) | (high1 >>> 15);
      high1 = ((high1 << 17) | (low1 >>> 15)) ^ high2;
      low1 = swap ^ low2;
      swap = low2;
      low2 = high2;
      high2 = swap;
    }
    if (phase === PHASE_MESSAGE) {
      low0 ^= message0;
      high0 ^= message1;
      high3 ^= LENGTH_BLOCK_HIGH;
    } else if (phase === PHASE_LENGTH) {
      high0 ^= LENGTH_BLOCK_HIGH;
      low2 ^= 0xee;
    } else {
      out[to] = low0 ^ low1 ^ low2 ^ low3;
      out[to + 1] = high0 ^ high1 ^ high2 ^ high3;
      low1 ^= 0xdd;
      to += 2;
    }
  }
}
