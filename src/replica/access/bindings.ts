/**
 * Finds the binding that a token's claims or a certificate's URI names match. An exact
 * binding beats a prefix, a longer value beats a shorter one, and then their names decide.
 */
import { Buffer } from 'node:buffer';
import { type BindingRecord, bindingName } from '../../core/locks/access/records.js';
import type { Claims } from '../base/signed-token.js';

/**
 * Returns the values of a claim as text. A name that begins with a slash is a JSON Pointer (RFC
 * 6901).
 */
function valuesOf(claims: Claims, name: string): string[] {
  const decode = (step: string): string => step.replaceAll('~1', '/').replaceAll('~0', '~');
  let found: unknown = claims;
  for (const step of name.startsWith('/') ? name.slice(1).split('/').map(decode) : [name]) {
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, step)) return [];
    found = Reflect.get(found, step);
  }
  return [found]
    .flat()
    .filter((each) => typeof each === 'string' || Number.isSafeInteger(each))
    .map(String);
}

function byPrecedence(left: BindingRecord, right: BindingRecord): number {
  return (
    Number(left.byPrefix) - Number(right.byPrefix) ||
    right.value.length - left.value.length ||
    (bindingName(left) < bindingName(right) ? -1 : 1)
  );
}

/** An index of the bindings, which is valid for one version of the access table. */
export class Bindings {
  /** Maps an issuer and a claim to the lengths of the prefixes that are bound. */
  private readonly lengths = new Map<string, Map<string, Set<number>>>();

  constructor(private readonly records: ReadonlyMap<string, BindingRecord>) {
    for (const { issuer, claim, value, byPrefix } of records.values()) {
      const claims = this.lengths.get(issuer) ?? new Map<string, Set<number>>();
      const lengths = claims.get(claim) ?? new Set<number>();
      this.lengths.set(issuer, claims.set(claim, byPrefix ? lengths.add(value.length) : lengths));
    }
  }

  ofClaims(issuers: readonly string[], claims: Claims): BindingRecord | undefined {
    return this.best(issuers, (claim) => valuesOf(claims, Buffer.from(claim, 'latin1').toString()));
  }

  ofUris(uris: string): BindingRecord | undefined {
    return this.best([''], () => uris.split(' '));
  }

  private best(
    issuers: readonly string[],
    valuesAt: (claim: string) => string[],
  ): BindingRecord | undefined {
    const found: BindingRecord[] = [];
    for (const issuer of issuers) {
      for (const [claim, lengths] of this.lengths.get(issuer) ?? []) {
        for (const text of valuesAt(claim))
          found.push(...this.matches(issuer, claim, text, lengths));
      }
    }
    return found.sort(byPrecedence)[0];
  }

  private matches(
    issuer: string,
    claim: string,
    text: string,
    lengths: ReadonlySet<number>,
  ): BindingRecord[] {
    const whole = Buffer.from(text).toString('latin1');
    const find = (value: string, byPrefix: boolean): BindingRecord | [] =>
      this.records.get(bindingName({ issuer, claim, value, byPrefix })) ?? [];
    const fitting = [...lengths].filter((length) => length <= whole.length);
    return [
      find(whole, false),
      ...fitting.map((length) => find(whole.slice(0, length), true)),
    ].flat();
  }
}
