/** Describes bindings, and warns where they act together in a way that operators do not expect. */
import type { Binding, ListedBinding } from '../../client/index.js';
import { type Condition, compareConditions, conditionsOf } from '../../schema/binding-claims.js';

/** A binding as the cluster stores it: several claims are packed into one. */
type Stored = Pick<ListedBinding, 'principal' | 'binding'>;

export function conditionsIn({ claim = '', value, byPrefix = false }: Binding): Condition[] {
  return conditionsOf({ claim, value, byPrefix });
}

export function describeBinding(binding: Binding): string {
  const what = binding.issuerName ? `tokens of ${binding.issuerName}` : 'certificates';
  const tests = conditionsIn(binding).map(
    ({ claim, value, byPrefix }) => `${claim || 'URI'} ${byPrefix ? 'begins with' : 'is'} ${value}`,
  );
  return `${what} whose ${tests.join(' and whose ')}`;
}

/**
 * A warning for each principal whose bindings at one issuer test different claims. Several values
 * of the same claims are plainly alternatives.
 */
export function alternativeWarnings(all: readonly Stored[]): string[] {
  const tested = new Map<string, Set<string>>();
  for (const { principal, binding } of all) {
    const key = `${principal} at ${binding.issuerName}`;
    const claims = [...new Set(conditionsIn(binding).map(({ claim }) => claim))].join(' and ');
    tested.set(key, (tested.get(key) ?? new Set<string>()).add(claims));
  }
  return [...tested].flatMap(([whose, claims]) =>
    claims.size < 2
      ? []
      : `warning: the bindings of ${whose} are alternatives, so a token needs to match only one: ` +
        `${[...claims].join(', or ')}. To require several claims, unbind them and give one ` +
        'binding with --and',
  );
}

function excludes(left: Condition, right: Condition): boolean {
  const covers = (wide: Condition, { value }: Condition): boolean =>
    wide.byPrefix ? value.startsWith(wide.value) : value === wide.value;
  return left.claim === right.claim && !covers(left, right) && !covers(right, left);
}

/**
 * The bindings of other principals that may match a caller of `own`, and lose against it. Those
 * that test the same claims come first.
 */
export function outranked(own: Stored, all: readonly Stored[]): Stored[] {
  const mine = conditionsIn(own.binding);
  const shared = ({ binding }: Stored): number =>
    conditionsIn(binding).filter(({ claim }) => mine.some((each) => each.claim === claim)).length;
  const losers = all.filter(({ principal, binding }) => {
    if (principal === own.principal || binding.issuerName !== own.binding.issuerName) return false;
    const theirs = conditionsIn(binding);
    const isDisjoint = mine.some((left) => theirs.some((right) => excludes(left, right)));
    return !isDisjoint && compareConditions(mine, theirs) <= 0;
  });
  return losers.sort((left, right) => shared(right) - shared(left));
}
