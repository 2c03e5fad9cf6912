/** What a principal may do: for each verb, the prefixes of the names that it is granted on. */
import { textBytes } from '../../collections/byte-text.js';
import type { Rule } from '../../core/locks/access/records.js';
import { GRANTABLE_VERBS, VERB_ROWS, type Verb } from '../../schema/verbs.js';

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
  private prefixes: Map<Verb, readonly Uint8Array[]> | null = null;

  constructor(readonly rules: readonly Rule[]) {}

  /** True when the verb is granted on any name at all. */
  has(verb: Verb): boolean {
    return this.prefixesOf(verb).length > 0;
  }

  /** True when the verb is granted on this name, and so on every name that begins with it. */
  allows(verb: Verb, bytes: Uint8Array, offset = 0, length = bytes.length): boolean {
    const prefixes = this.prefixesOf(verb);
    for (let at = 0; at < prefixes.length; at += 1) {
      if (hasPrefix(bytes, prefixes[at] as Uint8Array, offset, length)) return true;
    }
    return false;
  }

  /** The part of `prefix` that the verb is granted on, as disjoint prefixes in byte order. */
  within(verb: Verb, prefix: Uint8Array): readonly Uint8Array[] {
    if (this.allows(verb, prefix)) return [prefix];
    return this.prefixesOf(verb).filter((each) => hasPrefix(each, prefix));
  }

  private prefixesOf(verb: Verb): readonly Uint8Array[] {
    return this.prefixes?.get(verb) ?? this.collect(verb);
  }

  /** Runs at a verb's first use, because one turn may make the rights of every connection. */
  private collect(verb: Verb): readonly Uint8Array[] {
    const grants = (each: Verb): boolean =>
      each === verb ||
      (verb === 'read' && VERB_ROWS[each].includesRead === true) ||
      (verb === 'status' && VERB_ROWS[each].includesStatus === true);
    const granting = this.rules.filter(({ verbs }) => verbs.some(grants));
    const prefixes = minimal(granting.map(({ prefix }) => prefix));
    this.prefixes ??= new Map();
    this.prefixes.set(verb, prefixes);
    return prefixes;
  }
}

export const ADMIN_RULES: readonly Rule[] = [{ prefix: '', verbs: GRANTABLE_VERBS }];
export const ALL_RIGHTS = new Rights(ADMIN_RULES);
export const NO_RIGHTS = new Rights([]);
