/**
 * Merges one page of locks from each shard into one page in the same order.
 *
 * A node's cursor is `KEY:NAME`. The keys of the sorts by age and by expiry are in one shard's
 * time, so the cursor of a merged page has a key for each shard: `main=-70,eu=-9070:NAME`.
 */
import type { Parts } from '../shards/scope.js';
import type { Lock, LockPage } from './requests.js';

export interface Order {
  readonly sort: 'name' | 'age' | 'expiry' | 'waiters';
  readonly isDescending: boolean;
  /** True if the page precedes its cursor. */
  readonly isBackward: boolean;
  readonly limit: number;
}

/** The cursor that `shard` is given for the cursor of a merged page. */
export function cursorAt(cursor: string, shard: string): string {
  const [, keys = '', name] = /^([^:]*=[^:]*):(.*)$/s.exec(cursor) ?? [];
  if (name === undefined) return cursor;
  const pairs = keys.split(',').map((pair) => pair.split('='));
  const [, key] = pairs.find(([each]) => each === shard) ?? pairs[0] ?? [];
  return `${key}:${name}`;
}

/** The key that `lock` would have in a shard whose time is `nowMs`, by the node's rules. */
function keyAt(lock: Lock, sort: Order['sort'], nowMs: number): number {
  const { holder, waiters, cluster_time: ownMs } = lock;
  if (sort === 'age') return holder ? ownMs - holder.since - nowMs : -Number.MAX_SAFE_INTEGER;
  if (sort === 'expiry') return holder ? nowMs + holder.expires_in_ms : 0;
  return sort === 'waiters' ? waiters : 0;
}

/** The order of the UTF-8 bytes, which is that of the code points. */
function compareNames(left: string, right: string): number {
  let at = 0;
  while (at < left.length && left[at] === right[at]) at += 1;
  return (left.codePointAt(at) ?? -1) - (right.codePointAt(at) ?? -1);
}

export function mergePages({ parts, missing }: Parts<LockPage>, order: Order): LockPage {
  const { sort, isDescending, isBackward, limit } = order;
  const pages = parts.map(({ value }) => value);
  const [first] = pages as [LockPage];
  if (pages.length === 1) return { ...first, missing };
  const sign = isDescending ? -1 : 1;
  const keyOf = (lock: Lock): number => keyAt(lock, sort, first.cluster_time);
  const all = pages.flatMap((page) => page.locks);
  all.sort((left, right) => {
    const byName = (sort === 'name' ? sign : 1) * compareNames(left.name, right.name);
    return sign * (keyOf(left) - keyOf(right)) || byName;
  });
  const locks = isBackward ? all.slice(-limit) : all.slice(0, limit);
  const sum = (of: (page: LockPage) => number): number =>
    pages.reduce((count, page) => count + of(page), 0);
  const total = sum((page) => page.total);
  const offset = sum((page) => page.offset) + (isBackward ? all.length - locks.length : 0);
  const cursorOf = (lock: Lock | undefined): string | null => {
    if (lock === undefined) return null;
    const keys = parts.map(
      ({ shard, value }) => `${shard}=${keyAt(lock, sort, value.cluster_time)}`,
    );
    return `${keys.join()}:${lock.name}`;
  };
  return {
    ...{ ...first, locks, total, offset, missing },
    age_ms: Math.max(...pages.map((page) => page.age_ms)),
    previous_cursor: offset > 0 ? cursorOf(locks[0]) : null,
    next_cursor: offset + locks.length < total ? cursorOf(locks.at(-1)) : null,
  };
}
