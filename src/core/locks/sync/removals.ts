/**
 * From feature level 12, the removal of a principal, role or issuer ends every earlier value that
 * refers to it. Its own writes name only the facts that were in effect in its shard.
 *
 * Invariants, for a removal that was made when every shard had that level:
 * - No fact has a value while its parent is removed. A shard can therefore store what a merge
 *   gives, and nothing waits in the journal for a name to be used again.
 * - A value that a removal has ended stays ended, whatever is created or counts again later.
 * - A removal ends no value that refers to another record, or to a later one of the same name.
 *
 * A value can be out of effect at the removal, and count afterwards:
 *   1. At main, ann gives bob a token. Meanwhile s1 revokes ann's token, so it discards bob's.
 *   2. s1 removes bob. It writes nothing about his token, which it does not have. The removal has
 *      seen that write, so it is no rival of it either.
 *   3. The revocation is retried at main. That copy has seen bob's token, which counts again.
 *   4. The token was written without knowledge of the removal, so it is ended. Otherwise the next
 *      principal with the name bob would get it.
 *
 * The removal cannot write null for such facts instead. The anonymous role and a binding may refer
 * to another record by then, and fall back to the removed one only if that change is discarded.
 */
import { assert } from '../../../collections/assert.js';
import { FEATURE_LEVEL_REMOVALS } from '../../../schema/shards/layout.js';
import type { Entry, FactHistory } from './fact-history.js';
import { type FactValue, parentsOf } from './facts.js';
import { includes, union } from './journal.js';

/** Returns the removals that end `value`, which the entry has written or has found. */
export type RemovalFinder = (entry: Entry, value: FactValue) => Entry[];

/**
 * The entry may know the removal through a copy, and have seen the name created again. So this asks
 * what the parent is for someone who has seen both.
 */
function ends(removal: Entry, { change }: Entry, parent: FactHistory): boolean {
  assert(removal.write[1] === null, 'merge: only a removal ends a value');
  if (includes(change.seen, removal.change)) return false;
  return parent.value(union(change.seen, removal.change.seen)) === null;
}

/** `level` is this shard's feature level. Ask only when the verdicts of all writes are known. */
export function removalFinder(
  histories: ReadonlyMap<string, FactHistory>,
  level: number,
): RemovalFinder {
  if (level < FEATURE_LEVEL_REMOVALS) return () => [];
  return (entry, value) =>
    parentsOf([entry.write[0], value, null]).flatMap((key) => {
      const parent = histories.get(key);
      // The last removal of an origin has seen all that its earlier ones saw.
      const removals = parent?.chains.flatMap(({ lastRemoval }) => lastRemoval ?? []) ?? [];
      return removals.filter((removal) => ends(removal, entry, parent as FactHistory));
    });
}
