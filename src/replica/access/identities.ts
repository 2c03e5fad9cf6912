/** Resolves credentials to identities, by the access state that this node has applied. */
import type { AccessTable } from '../../core/locks/access/access-table.js';
import { type Rule, TOKEN_ID_DIGITS, type TokenRecord } from '../../core/locks/access/records.js';
import { ADMIN_ROLE } from '../../schema/verbs.js';
import {
  type Credential,
  HOLDER,
  type Identity,
  NOBODY,
  NODE,
  OPEN,
} from '../connections/identity.js';
import { ADMIN_RULES, Rights } from '../connections/rights.js';

/** Takes the same time wherever two hashes differ. */
function isSameHash(left: string, right: string): boolean {
  let difference = left.length ^ right.length;
  for (let at = 0; at < left.length; at += 1) {
    difference |= left.charCodeAt(at) ^ right.charCodeAt(at);
  }
  return difference === 0;
}

/** It is valid for one version of the table. */
export class Identities {
  readonly version: number;
  /** True when every caller may do everything. */
  readonly isOpen: boolean;
  private readonly identities = new Map<string, Identity>();
  private readonly rights = new Map<string, Rights>();

  constructor(
    readonly table: AccessTable,
    /** True while a restarted or joining node is catching up: it admits nobody. */
    readonly isUnsure: boolean,
    /** True while the built-in principal has no role, but leases, waits or sessions. */
    readonly hasHolders: boolean,
  ) {
    this.version = table.version;
    this.isOpen = !table.cluster.isAuthEnabled && !isUnsure;
  }

  /** NOBODY for a credential that is not valid at `unixMs`. */
  identify(credential: Credential, unixMs: number): Identity {
    const { tokenHash, certificateName, isNode } = credential;
    if (isNode) return NODE;
    if (this.isOpen) return OPEN;
    if (this.isUnsure) return NOBODY;
    if (tokenHash !== null) {
      const owner = this.ownerOf(tokenHash);
      const expiresAt = this.tokenOf(tokenHash, owner)?.expiresAt;
      const isValid = expiresAt !== undefined && (expiresAt === 0 || unixMs < expiresAt);
      return isValid ? this.named(owner) : NOBODY;
    }
    const certified = certificateName === null ? NOBODY : this.named(certificateName);
    return certified === NOBODY ? this.anonymous() : certified;
  }

  /**
   * True if nothing that made this named identity has changed, so that its credential is valid
   * until it expires. The table replaces a record that changes.
   */
  isCurrent({ name, roles, records }: Identity): boolean {
    const { table } = this;
    if (records === undefined || this.isOpen || this.isUnsure) return false;
    if (records[0] !== table.get('principal', name)) return false;
    return roles.every((role, at) => records[at + 1] === table.get('role', role));
  }

  /** True when the credential is that of a principal, whether or not authentication is on. */
  knows({ tokenHash, certificateName }: Credential): boolean {
    if (tokenHash !== null) return this.tokenOf(tokenHash) !== undefined;
    return certificateName !== null && this.table.get('principal', certificateName) !== undefined;
  }

  /** The wall clock time in ms at which the credential expires; Infinity if it does not. */
  expiryOf({ tokenHash }: Credential): number {
    if (tokenHash === null || this.isOpen) return Number.POSITIVE_INFINITY;
    for (const { hash, expiresAt } of this.tokensOf(this.ownerOf(tokenHash))) {
      if (expiresAt !== 0 && isSameHash(hash, tokenHash)) return expiresAt;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Why a credential is not valid. It is for the operator's log, and holds no secret. */
  causeOf({ tokenHash, certificateName }: Credential): string {
    if (tokenHash === null) {
      if (certificateName === null) return 'no token and no client certificate';
      return `the client certificate’s name ${JSON.stringify(certificateName)} is no principal`;
    }
    if (this.tokenOf(tokenHash) === undefined) return 'the token is unknown or was revoked';
    const id = tokenHash.slice(0, TOKEN_ID_DIGITS);
    return `the token ${id} of the principal ${this.ownerOf(tokenHash)} has expired`;
  }

  private ownerOf(hash: string): string {
    return this.table.ownerOfToken(hash.slice(0, TOKEN_ID_DIGITS)) ?? '';
  }

  private tokensOf(owner: string): readonly TokenRecord[] {
    return this.table.get('principal', owner)?.tokens ?? [];
  }

  private tokenOf(hash: string, owner = this.ownerOf(hash)): TokenRecord | undefined {
    return this.tokensOf(owner).find((token) => isSameHash(token.hash, hash));
  }

  private named(name: string): Identity {
    const known = this.identities.get(name);
    if (known !== undefined) return known;
    const record = this.table.get('principal', name);
    if (record === undefined) return NOBODY;
    const { number: principal, tenant, roles } = record;
    const rights = this.rightsOf(roles);
    const records: unknown[] = [record];
    for (const role of roles) records.push(this.table.get('role', role));
    const identity: Identity = { kind: 'named', principal, name, tenant, roles, rights, records };
    this.identities.set(name, identity);
    return identity;
  }

  private anonymous(): Identity {
    const { anonymousRole } = this.table.cluster;
    if (anonymousRole === '') return this.hasHolders ? HOLDER : NOBODY;
    const roles = [anonymousRole];
    return { ...HOLDER, kind: 'anonymous', roles, rights: this.rightsOf(roles) };
  }

  private rightsOf(roles: readonly string[]): Rights {
    const key = roles.join();
    const known = this.rights.get(key);
    if (known !== undefined) return known;
    let rules: readonly Rule[] = [];
    for (const role of roles) {
      const own = role === ADMIN_ROLE ? ADMIN_RULES : (this.table.get('role', role)?.rules ?? []);
      rules = rules.length === 0 ? own : rules.concat(own);
    }
    const rights = new Rights(rules);
    this.rights.set(key, rights);
    return rights;
  }
}
