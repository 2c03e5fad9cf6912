/** Resolves credentials to identities, by the access state that this node has applied. */

import { assert } from '../../collections/assert.js';
import type { AccessTable } from '../../core/locks/access/access-table.js';
import {
  type BindingRecord,
  type Rule,
  Switch,
  TOKEN_ID_DIGITS,
  type TokenRecord,
} from '../../core/locks/access/records.js';
import { PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { ADMIN_ROLE } from '../../schema/verbs.js';
import {
  type SignedToken,
  TOKEN_FAULTS,
  type TokenFault,
  type Verified,
} from '../base/signed-token.js';
import {
  type Credential,
  HOLDER,
  type Identity,
  NOBODY,
  NODE,
  OPEN,
  subjectOfCredential,
} from '../connections/identity.js';
import { ADMIN_RULES, Rights } from '../connections/rights.js';
import type { SecurityPort } from '../ports.js';
import { Bindings } from './bindings.js';

/** Compares two hashes in constant time. */
function isSameHash(left: string, right: string): boolean {
  let difference = left.length ^ right.length;
  for (let at = 0; at < left.length; at += 1) {
    difference |= left.charCodeAt(at) ^ right.charCodeAt(at);
  }
  return difference === 0;
}

/** An instance is valid for one version of the access table. */
export class Identities {
  readonly version: number;
  /** True when every caller may do everything. */
  readonly isOpen: boolean;
  /** True while authentication is required but off, so that nobody is admitted. */
  readonly isClosed: boolean;
  private index: Bindings | null = null;
  /** Verdicts are cached, because an HTTP caller presents the same token with each request. */
  private readonly workloads = new WeakMap<Verified, Identity | TokenFault>();
  private readonly identities = new Map<string, Identity>();
  private readonly rights = new Map<string, Rights>();

  constructor(
    readonly table: AccessTable,
    /** True while a restarted or joining node is catching up: it admits nobody. */
    readonly isUnsure: boolean,
    /** True while the built-in principal has no role, but leases, waits or sessions. */
    readonly hasHolders: boolean,
    private readonly port: SecurityPort,
    /** The lowest principal number that a restored cluster admits until it is opened; else 0. */
    readonly firstTrusted = 0,
  ) {
    this.version = table.version;
    const isNew = port.startsClosed === true && !table.get('switch', Switch.Initialized);
    this.isClosed = !table.cluster.isAuthEnabled && (isNew || port.isAuthRequired === true);
    this.isOpen = !table.cluster.isAuthEnabled && !isUnsure && !this.isClosed;
  }

  /** Returns NOBODY for a credential that is not valid at `unixMs`. */
  identify(credential: Credential, unixMs: number): Identity {
    const { tokenHash, signed, isNode } = credential;
    if (isNode) return NODE;
    if (this.isOpen) return OPEN;
    if (this.isUnsure || this.isClosed) return NOBODY;
    if (signed !== undefined) {
      const workload = this.judge(signed, unixMs);
      return typeof workload === 'string' ? NOBODY : workload;
    }
    if (tokenHash !== null) {
      const owner = this.ownerOf(tokenHash);
      const expiresAt = this.tokenOf(tokenHash, owner)?.expiresAt;
      const isValid = expiresAt !== undefined && (expiresAt === 0 || unixMs < expiresAt);
      return isValid ? this.admitted(owner, 'token') : NOBODY;
    }
    const certified = this.admitted(this.certified(credential), 'certificate');
    return certified === NOBODY ? this.anonymous() : certified;
  }

  /**
   * True if nothing that made this named identity has changed, so that its credential is valid
   * until it expires. The table replaces a record that changes.
   */
  isCurrent({ name, roles, records }: Identity, credential: Credential): boolean {
    const { table } = this;
    if (this.firstTrusted > 0) return false;
    if (records === undefined || this.isOpen || this.isUnsure || this.isClosed) return false;
    if (credential.signed !== undefined || credential.certificateUris !== undefined) return false;
    if (records[0] !== table.get('principal', name)) return false;
    return roles.every((role, at) => records[at + 1] === table.get('role', role));
  }

  /** True when the credential is that of a principal, whether or not authentication is on. */
  knows(credential: Credential): boolean {
    const { tokenHash, signed } = credential;
    if (signed !== undefined) return signed.verified !== null;
    if (tokenHash !== null) return this.tokenOf(tokenHash) !== undefined;
    return this.table.get('principal', this.certified(credential)) !== undefined;
  }

  /** The binding by which a valid credential logs in, if it uses one. */
  bindingOf({ tokenHash, signed, certificateUris }: Credential): BindingRecord | undefined {
    const binding = signed?.verified ? this.vouchedBinding(signed.verified) : undefined;
    if (tokenHash !== null) return typeof binding === 'string' ? undefined : binding;
    return certificateUris ? this.bindings.ofUris(certificateUris) : undefined;
  }

  /** Returns the wall clock time in ms at which the credential expires, or Infinity. */
  expiryOf({ tokenHash, signed }: Credential): number {
    if (tokenHash === null || this.isOpen) return Number.POSITIVE_INFINITY;
    if (signed?.verified) return signed.verified.expiryMs;
    for (const { hash, expiresAt } of this.tokensOf(this.ownerOf(tokenHash))) {
      if (expiresAt !== 0 && isSameHash(hash, tokenHash)) return expiresAt;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Returns why a credential is not valid. The text is for the node's log, and holds no secret. */
  causeOf(credential: Credential, fault: TokenFault | null): string {
    const { tokenHash, certificateName, certificateUris } = credential;
    if (this.isClosed) return 'authentication is required and is not on yet';
    if (this.firstTrusted > 0) return 'the cluster was restored, and has not been opened';
    const subject = subjectOfCredential(credential);
    const whose = subject === null ? '' : ` of ${JSON.stringify(subject.slice(0, 256))}`;
    if (fault !== null) return `the token${whose} was refused: ${TOKEN_FAULTS[fault]}`;
    const name = tokenHash === null ? this.certified(credential) : this.ownerOf(tokenHash);
    const login = this.table.get('principal', name)?.login;
    if (login === (tokenHash === null ? 'token' : 'certificate')) {
      return `the principal ${name} may log in only with a ${login}`;
    }
    if (tokenHash === null) {
      if (name === '' && this.table.get('principal', certificateName ?? '') !== undefined) {
        const advice = `only if the principal ${certificateName} has --login certificate`;
        return `a common name from a CA of --tls-client-ca counts ${advice}`;
      }
      if (certificateUris !== undefined) return `the client certificate${whose} is bound to nobody`;
      if (certificateName === null) return 'no token and no client certificate';
      return `the client certificate’s name ${JSON.stringify(certificateName)} is no principal`;
    }
    if (this.tokenOf(tokenHash) === undefined) return 'the token is unknown or was revoked';
    return `the token ${tokenHash.slice(0, TOKEN_ID_DIGITS)} of the principal ${name} has expired`;
  }

  /**
   * Returns why a JSON Web Token is not valid. A valid one, or any other credential, gives null.
   */
  faultOf({ signed }: Credential, unixMs: number): TokenFault | null {
    const workload = signed && this.judge(signed, unixMs);
    return typeof workload === 'string' ? workload : null;
  }

  private get bindings(): Bindings {
    this.index ??= new Bindings(this.table.all('binding'));
    return this.index;
  }

  private judge({ result }: SignedToken, unixMs: number): Identity | TokenFault {
    if (result === null || typeof result === 'string') return result ?? 'overloaded';
    if (unixMs >= result.expiryMs) return 'expired';
    const workload = this.workloads.get(result) ?? this.workloadOf(result);
    this.workloads.set(result, workload);
    return workload;
  }

  private workloadOf(verified: Verified): Identity | TokenFault {
    const binding = this.vouchedBinding(verified);
    if (typeof binding === 'string') return binding;
    const identity = this.admitted(binding.principal, 'token');
    return identity === NOBODY ? 'unbound' : identity;
  }

  /** The issuer and its keys may have changed since the token was verified. */
  private vouchedBinding({ issuers, key, claims }: Verified): BindingRecord | TokenFault {
    const vouching: string[] = [];
    let fault: TokenFault = 'issuer';
    for (const [name, { issuer, audience }] of issuers) {
      const now = this.table.get('issuer', name);
      if (now?.issuer !== issuer) continue;
      if (now.audience !== audience) fault = 'audience';
      else if (this.port.verifier?.hasKey(now, key)) vouching.push(name);
      else fault = 'unknown_key';
    }
    if (vouching.length === 0) return fault;
    return this.bindings.ofClaims(vouching, claims) ?? 'unbound';
  }

  /**
   * Returns a certificate's principal name, or ''. A bound URI beats the common name.
   *
   * Invariant: a common name from a CA of --tls-client-ca counts only for a principal whose login
   * is `certificate`. Such a CA also serves others, whose names may equal a principal's by chance.
   */
  private certified({ certificateName, certificateUris, isOfClientCa }: Credential): string {
    const binding = certificateUris ? this.bindings.ofUris(certificateUris) : undefined;
    if (binding !== undefined) return binding.principal;
    const name = certificateName ?? '';
    return !isOfClientCa || this.table.get('principal', name)?.login === 'certificate' ? name : '';
  }

  private admitted(name: string, login: 'token' | 'certificate'): Identity {
    return (this.table.get('principal', name)?.login ?? login) === login
      ? this.named(name)
      : NOBODY;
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
    if (record === undefined || record.number < this.firstTrusted) return NOBODY;
    const { number: principal, tenant, roles } = record;
    assert(principal !== PRINCIPAL_BUILT_IN, 'a named principal is not the built-in one');
    const rights = this.rightsOf(roles);
    const records: unknown[] = [record];
    for (const role of roles) records.push(this.table.get('role', role));
    const identity: Identity = { kind: 'named', principal, name, tenant, roles, rights, records };
    this.identities.set(name, identity);
    return identity;
  }

  private anonymous(): Identity {
    const { anonymousRole } = this.table.cluster;
    if (this.firstTrusted > 0) return NOBODY;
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
