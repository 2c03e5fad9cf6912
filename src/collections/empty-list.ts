/**
 * Removes all elements and keeps the array's storage. Setting `length` would call V8's runtime
 * even for an empty array, and the next push would allocate again.
 */
export function emptyList(list: unknown[]): void {
  while (list.length > 0) list.pop();
}
