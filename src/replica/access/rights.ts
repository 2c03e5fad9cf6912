/** What a principal may do: for each verb, the prefixes of the names that it is granted on. */
import { type Rule, textBytes } from '../../core/locks/access/records.js';
import { GRANTABLE_VERBS, VERB_ROWS, type Verb } from '../../schema/verbs.js';

const NO_PREFIXES: readonly Uint8Array[] = [];

export function hasPrefix(
  bytes: Uint8Array,
  prefix: Uint8Array,
  offset = 0,
  length = bytes.length,
): boolean {
  if (length < prefix.length) return false;
  for (let at = 0; at < prefix.length; at += 1) if (bytes[offset + at] !== prefix[at]) return false;
  return true;
}

/** In byte order, without those that another one covers. */
function minimal(prefixes: readonly string[]): Uint8Array[] {
  const kept: string[] = [];
  for (const prefix of [...prefixes].sort()) {
    const last = kept.at(-1);
    if (last === undefined || !prefix.startsWith(last)) kept.push(prefix);
  }
  return kept.map(textBytes);
}

export class Rights {
  private readonly prefixes = new Map<Verb, readonly Uint8Array[]>();

  constructor(readonly rules: readonly Rule[]) {
    for (const verb of GRANTABLE_VERBS) {
      const grants = (each: Verb): boolean =>
        each === verb ||
        (verb === 'read' && VERB_ROWS[each].includesRead === true) ||
        (verb === 'status' && VERB_ROWS[each].includesStatus === true);
      const granting = rules.filter(({ verbs }) => verbs.some(grants));
      this.prefixes.set(verb, minimal(granting.map(({ prefix }) => prefix)));
    }
  }

  /** True when the verb is granted on any name at all. */
  has(verb: Verb): boolean {
    return (this.prefixes.get(verb) ?? NO_PREFIXES).length > 0;
  }

  /** True when the verb is granted on this name, and so on every name that begins with it. */
  allows(verb: Verb, bytes: Uint8Array, offset = 0, length = bytes.length): boolean {
    const prefixes = this.prefixes.get(verb) ?? NO_PREFIXES;
    for (let at = 0; at < prefixes.length; at += 1) {
      if (hasPrefix(bytes, prefixes[at] as Uint8Array, offset, length)) return true;
    }
    return false;
  }

  /** The part of `prefix` that the verb is granted on, as disjoint prefixes in byte order. */
  within(verb: Verb, prefix: Uint8Array): readonly Uint8Array[] {
    if (this.allows(verb, prefix)) return [prefix];
    return (this.prefixes.get(verb) ?? NO_PREFIXES).filter((each) => hasPrefix(each, prefix));
  }
}

export const ADMIN_RULES: readonly Rule[] = [{ prefix: '', verbs: GRANTABLE_VERBS }];
export const ALL_RIGHTS = new Rights(ADMIN_RULES);
export const NO_RIGHTS = new Rights([]);
