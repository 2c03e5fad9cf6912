/**
 * Doubly linked lists of table rows, kept in columns. A link is a slot + 1, so that a row in no
 * list is all zeros, and a page of such rows is never written and takes no memory.
 */

/** Appends `slot` to the list of row `head`. `first` and `last` are columns of that row's table. */
export function appendSlot(
  first: Int32Array,
  last: Int32Array,
  head: number,
  previous: Int32Array,
  next: Int32Array,
  slot: number,
): void {
  const tail = last[head] as number;
  previous[slot] = tail;
  if (tail === 0) first[head] = slot + 1;
  else next[tail - 1] = slot + 1;
  last[head] = slot + 1;
}

/** The inverse of appendSlot. */
export function removeSlot(
  first: Int32Array,
  last: Int32Array,
  head: number,
  previous: Int32Array,
  next: Int32Array,
  slot: number,
): void {
  const before = previous[slot] as number;
  const after = next[slot] as number;
  if (before === 0) first[head] = after;
  else next[before - 1] = after;
  if (after === 0) last[head] = before;
  else previous[after - 1] = before;
  previous[slot] = 0;
  next[slot] = 0;
}

/**
 * Points the neighbours of a row that has moved to `slot` at it. `bias` is what the list's links
 * add to a slot: 1 in the lists above, and 0 in those that end with -1.
 */
export function relinkSlot(
  first: Int32Array,
  last: Int32Array,
  head: number,
  previous: Int32Array,
  next: Int32Array,
  slot: number,
  bias: 0 | 1,
): void {
  const before = (previous[slot] as number) - bias;
  const after = (next[slot] as number) - bias;
  if (before < 0) first[head] = slot + bias;
  else next[before] = slot + bias;
  if (after < 0) last[head] = slot + bias;
  else previous[after] = slot + bias;
}

/** The slot that `column` links to from `row`; -1 for none. */
export function linkAt(column: Int32Array, row: number): number {
  return (column[row] as number) - 1;
}
