/** Reads the field `more_claims` of a binding. Its texts have one character for each byte. */
import type { Condition } from '../../../schema/binding-claims.js';

/** The input is valid UTF-8. */
function fromBytes(bytes: string): string {
  const escaped = (byte: string): string => `%${byte.charCodeAt(0).toString(16)}`;
  return decodeURIComponent(bytes.replace(/[%\x80-\xff]/g, escaped));
}

/** Throws for half a surrogate pair. */
function toBytes(text: string): string {
  const byteOf = (_: string, hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
  return encodeURIComponent(text).replace(/%(..)/g, byteOf);
}

function isLine(text: unknown): text is string {
  return typeof text === 'string' && /^\P{Cc}+$/u.test(text);
}

function conditionOf(item: unknown): Condition | null {
  const { claim, value, by_prefix: byPrefix = false, ...others } = Object(item);
  // A misspelt member must not be ignored, because it may have been meant to narrow the binding.
  if (Object.keys(others).length > 0 || typeof byPrefix !== 'boolean') return null;
  if (!isLine(claim) || !isLine(value)) return null;
  return { claim: toBytes(claim), value: toBytes(value), byPrefix };
}

/** Null if the text is not a JSON array of conditions. */
export function readMoreClaims(text: string): Condition[] | null {
  try {
    const items: unknown = JSON.parse(fromBytes(text));
    if (!Array.isArray(items)) return null;
    const conditions = items.map(conditionOf);
    return conditions.includes(null) ? null : (conditions as Condition[]);
  } catch {
    return null;
  }
}
