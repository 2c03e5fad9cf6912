/**
 * The names and prefixes under which acquires are rejected, in order of creation. There are few
 * rules, so lookup is a linear scan.
 */
import type { ByteStore } from '../../../collections/byte-store.js';
import type { RecordHash, StateDigest } from '../../../collections/digest.js';

const TAG_DISABLED = 9;

/** One rule. Names are handles of the byte store, which the rule owns. */
export interface DisabledRule {
  readonly name: number;
  /** True: every name that starts with it; the empty prefix is every lock. */
  readonly isPrefix: boolean;
  /** The revision of the Disabled event, and its entry's timestamp in ms. */
  readonly revision: number;
  readonly since: number;
  readonly principal: number;
  /** The operator's self-reported name, and the reason; 0 if not given. */
  readonly actor: number;
  readonly reason: number;
}

export class DisabledNames {
  private rules: DisabledRule[] = [];

  constructor(private readonly store: ByteStore) {}

  get count(): number {
    return this.rules.length;
  }

  at(position: number): DisabledRule {
    return this.rules[position] as DisabledRule;
  }

  add(rule: DisabledRule): void {
    this.rules.push(rule);
  }

  /** Takes the rule out. Its name lives on until the caller releases it. */
  remove(rule: DisabledRule): void {
    this.rules = this.rules.filter((each) => each !== rule);
    if (rule.actor !== 0) this.store.release(rule.actor);
    if (rule.reason !== 0) this.store.release(rule.reason);
  }

  /** The rule made for exactly this name or prefix, or undefined. */
  find(
    bytes: Uint8Array,
    offset: number,
    length: number,
    isPrefix: boolean,
  ): DisabledRule | undefined {
    return this.rules.find((rule) => {
      if (rule.isPrefix !== isPrefix || this.store.lengthOf(rule.name) !== length) return false;
      return this.startsWith(bytes, offset, rule.name);
    });
  }

  /** The first rule that covers the lock of this name, or undefined. */
  covering(bytes: Uint8Array, offset: number, length: number): DisabledRule | undefined {
    for (let at = 0; at < this.rules.length; at += 1) {
      const rule = this.at(at);
      const ruled = this.store.lengthOf(rule.name);
      if (rule.isPrefix ? length < ruled : length !== ruled) continue;
      if (this.startsWith(bytes, offset, rule.name)) return rule;
    }
    return undefined;
  }

  /** Adds each rule to the state digest. */
  addTo(sum: StateDigest, hash: RecordHash): void {
    for (const rule of this.rules) {
      hash.begin(TAG_DISABLED);
      hash.word(rule.isPrefix ? 1 : 0);
      hash.number(rule.revision);
      hash.number(rule.since);
      hash.number(rule.principal);
      for (const handle of [rule.name, rule.actor, rule.reason]) this.hashBytes(hash, handle);
      hash.finish();
      sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
    }
  }

  private hashBytes(hash: RecordHash, handle: number): void {
    const { store } = this;
    hash.word(handle === 0 ? 0 : 1);
    if (handle === 0) return;
    hash.bytes(store.pageOf(handle), store.offsetOf(handle), store.lengthOf(handle));
  }

  private startsWith(bytes: Uint8Array, offset: number, name: number): boolean {
    const page = this.store.pageOf(name);
    const from = this.store.offsetOf(name);
    const length = this.store.lengthOf(name);
    for (let at = 0; at < length; at += 1) {
      if (page[from + at] !== bytes[offset + at]) return false;
    }
    return true;
  }
}
