/**
 * The conditions of a binding, and which of two bindings wins.
 *
 * A binding with several claims is stored like any other: its `value` lists the conditions, and its
 * `claim` is ALL_OF_CLAIM. That pointer leads into `exp`, which is a number in every valid token. A
 * release that does not know this form therefore matches no token with it, and copies it unchanged.
 */

export const ALL_OF_CLAIM = '/exp/all-of';

export interface Condition {
  readonly claim: string;
  readonly value: string;
  readonly byPrefix: boolean;
}

/** The stored form, which is the same for every order of the conditions. */
export function packConditions(conditions: readonly Condition[]): Condition {
  const texts = conditions.map(({ claim, value, byPrefix }) =>
    JSON.stringify([claim, byPrefix ? '^' : '=', value]),
  );
  const distinct = [...new Set(texts)].sort();
  if (distinct.length === 1) return conditions[0] as Condition;
  return { claim: ALL_OF_CLAIM, value: `[${distinct.join()}]`, byPrefix: false };
}

/** What a token must satisfy. Anything that packConditions has not made is one condition. */
export function conditionsOf({ claim, value, byPrefix }: Condition): Condition[] {
  const alone = [{ claim, value, byPrefix }];
  if (claim !== ALL_OF_CLAIM || byPrefix) return alone;
  try {
    const all = (JSON.parse(value) as unknown[][]).map(([name, operator, text]) => {
      return { claim: String(name), value: String(text), byPrefix: operator === '^' };
    });
    return all.length > 1 && packConditions(all).value === value ? all : alone;
  } catch {
    return alone;
  }
}

/** Negative if `left` wins: by more conditions, then by fewer prefixes, then by longer values. */
export function compareConditions(left: readonly Condition[], right: readonly Condition[]): number {
  const excess = (weightOf: (each: Condition) => number): number =>
    left.reduce((sum, each) => sum + weightOf(each), 0) -
    right.reduce((sum, each) => sum + weightOf(each), 0);
  return (
    right.length - left.length ||
    excess(({ byPrefix }) => Number(byPrefix)) ||
    -excess(({ value }) => value.length)
  );
}
