/** Reads a new binding and the listed ones, both in their JSON form, for rule-slips.ts. */
import { type Condition, conditionsOf } from '../schema/binding-claims.js';
import type { Json } from './event-json.js';

/** A member of `more_claims` that is malformed is left to the lock machine, which explains it. */
function moreClaimsIn(text: unknown): Json[] {
  try {
    const items: unknown = JSON.parse(String(text));
    return Array.isArray(items) ? items.map(Object) : [];
  } catch {
    return [];
  }
}

/** The conditions of a request to bind, or of a row of the list of bindings. */
export function conditionsInJson(binding: Json): Condition[] {
  return [binding, ...moreClaimsIn(binding['more_claims'])].flatMap(({ claim, value, by_prefix }) =>
    conditionsOf({
      claim: String(claim ?? 'sub'),
      value: String(value),
      byPrefix: by_prefix === true,
    }),
  );
}

/** The conditions of each row that has the same principal and issuer as `binding`. */
export function siblingsOf(binding: Json, rows: readonly Json[]): Condition[][] {
  const isSibling = (row: Json): boolean =>
    row['principal'] === binding['principal'] && row['issuer_name'] === binding['issuer_name'];
  return rows.filter(isSibling).map(conditionsInJson);
}
