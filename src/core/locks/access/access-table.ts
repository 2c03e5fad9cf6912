/**
 * The replicated principals, roles, quotas, policies and switches. `texts` is the state; the maps
 * and the digest are derived from it. An empty table adds nothing to a digest or a snapshot.
 */

import { startsWithText, textBytes } from '../../../collections/byte-text.js';
import { type RecordHash, StateDigest } from '../../../collections/digest.js';
import { PRINCIPAL_BUILT_IN } from '../command.js';
import type { JournalRecord, RequestPage } from '../sync/records.js';
import { RequestIndex } from '../sync/request-index.js';
import {
  type AccessRecords,
  type ClusterRecord,
  type PolicyRecord,
  type RecordKind,
  TOKEN_ID_DIGITS,
} from './records.js';

const TAG_ACCESS = 15;

const UNCONFIGURED: ClusterRecord = {
  isAuthEnabled: false,
  anonymousRole: '',
  isTlsRequired: false,
  sessionResultsMax: 0,
  lastPrincipal: PRINCIPAL_BUILT_IN,
};

/** No bound counts the records of these kinds, and no caller's rights depend on them. */
const BOOKKEEPING = /^(use|sync|peer|change|pending|revoked|requests|keys)\//;

/** A record as it was before a change. */
export interface Touched {
  readonly kind: RecordKind;
  readonly name: string;
  readonly record: unknown;
}

type RecordMaps = { readonly [Kind in RecordKind]: Map<string, AccessRecords[Kind]> };

export class AccessTable {
  /** Each record's JSON by `kind/name`. A plain object, so that a state image copies it. */
  readonly texts: Record<string, string> = {};
  /** These three leave out the records that are only bookkeeping. */
  count = 0;
  bytes = 0;
  /** Rises with each change. It is not replicated. */
  version = 0;
  cluster = UNCONFIGURED;
  /** The prefixes that have a policy, the longest first. */
  policyPrefixes: readonly string[] = [];
  private readonly maps: RecordMaps = {
    cluster: new Map(),
    principal: new Map(),
    former: new Map(),
    role: new Map(),
    quota: new Map(),
    policy: new Map(),
    issuer: new Map(),
    binding: new Map(),
    use: new Map(),
    switch: new Map(),
    sync: new Map(),
    peer: new Map(),
    change: new Map(),
    pending: new Map(),
    revoked: new Map(),
    requests: new Map(),
    keys: new Map(),
  };
  readonly requests = new RequestIndex();
  private readonly namesByNumber = new Map<number, string>();
  private readonly namesByToken = new Map<string, string>();
  private touched: Map<string, Touched> | null = null;
  private readonly sum = new StateDigest();

  constructor(private readonly hash: RecordHash) {}

  all<Kind extends RecordKind>(kind: Kind): ReadonlyMap<string, AccessRecords[Kind]> {
    return this.maps[kind];
  }

  get<Kind extends RecordKind>(kind: Kind, name: string): AccessRecords[Kind] | undefined {
    return this.maps[kind].get(name);
  }

  /** The policy of the longest prefix of this name. */
  policyOf(bytes: Uint8Array, offset: number, length: number): PolicyRecord | undefined {
    for (const prefix of this.policyPrefixes) {
      if (startsWithText(bytes, offset, length, prefix)) return this.maps.policy.get(prefix);
    }
    return undefined;
  }

  /** The name of a principal, also of one that was removed recently. */
  nameOf(number: number): string | undefined {
    return this.namesByNumber.get(number) ?? this.get('former', String(number))?.name;
  }

  /** The name of the principal that has the token with this id. */
  ownerOfToken(id: string): string | undefined {
    return this.namesByToken.get(id);
  }

  /**
   * Whether `principal` may use a lease or session of `owner`, given its id. What was granted
   * before authentication was turned on or off stays usable until it ends.
   */
  mayUse(owner: number, principal: number): boolean {
    if (owner === principal) return true;
    const { isAuthEnabled, lastPrincipal } = this.cluster;
    if (isAuthEnabled) return owner === PRINCIPAL_BUILT_IN;
    return principal === PRINCIPAL_BUILT_IN && owner <= lastPrincipal;
  }

  /** Stores a record, or removes it for undefined. Returns false if nothing changed. */
  put<Kind extends RecordKind>(
    kind: Kind,
    name: string,
    record: AccessRecords[Kind] | undefined,
  ): boolean {
    const key = `${kind}/${name}`;
    const text = record === undefined ? undefined : JSON.stringify(record);
    const before = this.texts[key];
    if (text === before) return false;
    if (this.touched?.has(key) === false) {
      this.touched.set(key, { kind, name, record: this.get(kind, name) });
    }
    if (before !== undefined) this.countText(key, before, -1);
    if (text !== undefined) this.countText(key, text, 1);
    if (text === undefined) delete this.texts[key];
    else this.texts[key] = text;
    if (kind === 'principal') this.unindex(name);
    this.indexRequests(kind, name, record);
    if (record === undefined) this.maps[kind].delete(name);
    else this.maps[kind].set(name, record);
    if (kind === 'principal') this.index(name);
    if (kind === 'policy') {
      this.policyPrefixes = [...this.maps.policy.keys()].sort((a, b) => b.length - a.length);
    }
    this.cluster = this.get('cluster', '') ?? UNCONFIGURED;
    if (!BOOKKEEPING.test(key)) this.version += 1;
    return true;
  }

  /** Runs `change`, and returns the records that it has replaced. */
  track(change: () => void): Touched[] {
    const touched = new Map<string, Touched>();
    this.touched = touched;
    try {
      change();
    } finally {
      this.touched = null;
    }
    return [...touched.values()];
  }

  /** Adds a record of a snapshot. Returns false if it is malformed or is there already. */
  load(key: string, text: string): boolean {
    const kind = key.slice(0, key.indexOf('/'));
    if (!Object.hasOwn(this.maps, kind) || key in this.texts) return false;
    try {
      this.put(kind as RecordKind, key.slice(kind.length + 1), JSON.parse(text));
    } catch {
      return false;
    }
    return this.texts[key] === text;
  }

  addTo(target: StateDigest): void {
    const { s0, s1, s2, s3 } = this.sum;
    target.add(s0, s1, s2, s3);
  }

  private countText(key: string, text: string, sign: 1 | -1): void {
    const { hash, sum } = this;
    if (!BOOKKEEPING.test(key)) {
      this.count += sign;
      this.bytes += sign * (key.length + text.length);
    }
    hash.begin(TAG_ACCESS);
    hash.bytes(textBytes(key), 0, key.length);
    hash.bytes(textBytes(text), 0, text.length);
    hash.finish();
    if (sign > 0) sum.add(hash.h0, hash.h1, hash.h2, hash.h3);
    else sum.subtract(hash.h0, hash.h1, hash.h2, hash.h3);
  }

  private indexRequests(kind: RecordKind, name: string, record: unknown): void {
    if (kind === 'change') {
      this.requests.replaceChange(this.get(kind, name), record as JournalRecord | undefined);
    } else if (kind === 'requests') {
      this.requests.replacePage(this.get(kind, name), record as RequestPage | undefined);
    }
  }

  private index(name: string): void {
    const principal = this.get('principal', name);
    if (principal === undefined) return;
    this.namesByNumber.set(principal.number, name);
    for (const { hash } of principal.tokens) {
      this.namesByToken.set(hash.slice(0, TOKEN_ID_DIGITS), name);
    }
  }

  private unindex(name: string): void {
    const principal = this.get('principal', name);
    if (principal === undefined) return;
    this.namesByNumber.delete(principal.number);
    for (const { hash } of principal.tokens)
      this.namesByToken.delete(hash.slice(0, TOKEN_ID_DIGITS));
  }
}
