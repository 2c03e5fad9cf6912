/** Converts between the full names of locks and those that a namespace shows. */
import { arrayOf } from './arguments.js';
import type { LockView } from './lock-view.js';
import { checkName } from './options.js';
import type { LockSummary } from './row-views.js';
import type { WatchItem } from './streams/watch.js';

/** The relative name is checked by itself, so that no prefix can make a bad one valid. */
export function fullName(prefix: string, name: string): string {
  return prefix === '' ? name : prefix + checkName(name);
}

/** What is not an array is left for the caller's own check. */
export function fullNames(prefix: string, names: readonly string[]): readonly string[] {
  if (prefix === '') return names;
  return arrayOf(names)?.map((name) => fullName(prefix, name as string)) ?? names;
}

/** The lock whose name is the prefix itself has no relative name, and so is outside. */
function isInside(prefix: string, { name }: { readonly name: string }): boolean {
  return name.length > prefix.length && name.startsWith(prefix);
}

/** A name outside the namespace stays as it is. */
export function relativeName(prefix: string, name: string): string {
  return isInside(prefix, { name }) ? name.slice(prefix.length) : name;
}

function relative<Row extends { readonly name: string }>(prefix: string, row: Row): Row {
  return { ...row, name: row.name.slice(prefix.length) };
}

/** A rule that disables the whole namespace gets the name ''. */
export function relativeLock(prefix: string, lock: LockView): LockView {
  return { ...relative(prefix, lock), disabled: lock.disabled && relative(prefix, lock.disabled) };
}

export async function* relativeLocks(
  prefix: string,
  open: () => AsyncIterable<LockSummary>,
): AsyncGenerator<LockSummary, void, undefined> {
  for await (const lock of open()) if (isInside(prefix, lock)) yield relative(prefix, lock);
}

export async function* relativeItems(
  prefix: string,
  items: AsyncIterable<WatchItem>,
): AsyncGenerator<WatchItem, void, undefined> {
  for await (const item of items) {
    if (item.type === 'progress') yield item;
    else if (item.type === 'snapshot') {
      const locks = item.locks.filter((lock) => isInside(prefix, lock));
      yield { ...item, locks: locks.map((lock) => relative(prefix, lock)) };
    } else if (isInside(prefix, item)) yield relative(prefix, item);
  }
}
