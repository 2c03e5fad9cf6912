/**
 * A stricter `t.match`, for object and array patterns. tap searches for a string, so `'leader'`
 * matches `'no-leader'`. It also compares only as many elements as the pattern has, so `[]` matches
 * every array.
 */

import { inspect } from 'node:util';
import type { Test } from 'tap';

/** Describes each string and each array length in `pattern` that differs from its counterpart. */
export function mismatchesOf(found: unknown, pattern: unknown, where = 'value'): string[] {
  if (found === pattern) return [];
  if (typeof pattern === 'string') {
    return [`${where} is ${inspect(found)}, expected ${inspect(pattern)}`];
  }
  const mismatches: string[] = [];
  if (Array.isArray(pattern)) {
    const length = (found as { length?: number } | null | undefined)?.length;
    if (length !== pattern.length) {
      mismatches.push(`${where} has length ${length}, expected ${pattern.length}`);
    }
  }
  if (typeof pattern !== 'object' || pattern === null) return mismatches;
  if (typeof found !== 'object' || found === null) return mismatches;
  for (const [key, part] of Object.entries(pattern)) {
    mismatches.push(...mismatchesOf(Reflect.get(found, key), part, `${where}.${key}`));
  }
  return mismatches;
}

/** A pattern for any string that contains `text`. */
export function containing(text: string): RegExp {
  return new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
}

/**
 * Asserts like `t.match`, except that strings must be equal and an array may have no extra
 * elements, at any depth. Objects may still have properties that the pattern does not name.
 */
export function matchExactly(
  t: Test,
  found: unknown,
  pattern: object,
  message = 'should match the pattern exactly',
): boolean {
  t.currentAssert = matchExactly;
  const mismatches = mismatchesOf(found, pattern);
  if (mismatches.length > 0) return t.fail(message, { mismatches, found });
  return t.match(found, pattern, message);
}
