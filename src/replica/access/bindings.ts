/** Finds the binding that a token's claims or a certificate's URI names match. */
import { Buffer } from 'node:buffer';
import { type BindingRecord, bindingName } from '../../core/locks/access/records.js';
import { type Condition, compareConditions, conditionsOf } from '../../schema/binding-claims.js';
import type { Claims } from '../base/signed-token.js';

interface Entry {
  readonly record: BindingRecord;
  readonly conditions: readonly Condition[];
}

/** A greater number may have been rounded when it was parsed, and would then match another. */
function isComparable(value: unknown): boolean {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  return typeof value === 'string' || typeof value === 'boolean';
}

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
  return [found].flat().filter(isComparable).map(String);
}

function byPrecedence(left: Entry, right: Entry): number {
  return (
    compareConditions(left.conditions, right.conditions) ||
    (bindingName(left.record) < bindingName(right.record) ? -1 : 1)
  );
}

/** An index of the bindings, which is valid for one version of the access table. */
export class Bindings {
  /** Maps an issuer and a claim to the lengths of the prefixes that are bound. */
  private readonly lengths = new Map<string, Map<string, Set<number>>>();
  /** Each binding is filed under one condition: the one that the fewest earlier bindings have. */
  private readonly entries = new Map<string, Entry[]>();

  constructor(records: ReadonlyMap<string, BindingRecord>) {
    for (const record of records.values()) {
      const { issuer } = record;
      const conditions = conditionsOf(record);
      const filedAt = (each: Condition): Entry[] => this.filedAt(issuer, each);
      const key = conditions.reduce((best, each) =>
        filedAt(each).length < filedAt(best).length ? each : best,
      );
      const filed = filedAt(key);
      filed.push({ record, conditions });
      this.entries.set(bindingName({ issuer, ...key }), filed);
      const claims = this.lengths.get(issuer) ?? new Map<string, Set<number>>();
      const lengths = claims.get(key.claim) ?? new Set<number>();
      if (key.byPrefix) lengths.add(key.value.length);
      this.lengths.set(issuer, claims.set(key.claim, lengths));
    }
  }

  ofClaims(issuers: readonly string[], claims: Claims): BindingRecord | undefined {
    return this.best(issuers, (claim) => valuesOf(claims, Buffer.from(claim, 'latin1').toString()));
  }

  ofUris(uris: string): BindingRecord | undefined {
    return this.best([''], () => uris.split(' '));
  }

  private filedAt(issuer: string, condition: Condition): Entry[] {
    return this.entries.get(bindingName({ issuer, ...condition })) ?? [];
  }

  private best(
    issuers: readonly string[],
    textsAt: (claim: string) => string[],
  ): BindingRecord | undefined {
    const valuesAt = (claim: string): string[] =>
      textsAt(claim).map((text) => Buffer.from(text).toString('latin1'));
    const holds = ({ claim, value, byPrefix }: Condition): boolean =>
      valuesAt(claim).some((each) => (byPrefix ? each.startsWith(value) : each === value));
    const found: Entry[] = [];
    for (const issuer of issuers) {
      for (const [claim, lengths] of this.lengths.get(issuer) ?? []) {
        for (const whole of valuesAt(claim))
          found.push(...this.candidates(issuer, claim, whole, lengths));
      }
    }
    return found.sort(byPrecedence).find(({ conditions }) => conditions.every(holds))?.record;
  }

  private candidates(
    issuer: string,
    claim: string,
    whole: string,
    lengths: ReadonlySet<number>,
  ): Entry[] {
    const find = (value: string, byPrefix: boolean): Entry[] =>
      this.filedAt(issuer, { claim, value, byPrefix });
    const fitting = [...lengths].filter((length) => length <= whole.length);
    return [
      find(whole, false),
      ...fitting.map((length) => find(whole.slice(0, length), true)),
    ].flat();
  }
}
