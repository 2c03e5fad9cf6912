/**
 * Where each principal may lock, and what is known of each session's leases. Both are caches of the
 * replicated state, so a node that lacks an entry computes the same answers.
 */
import { ADMIN_ROLE } from '../../../schema/verbs.js';
import type { AccessTable } from './access-table.js';

/** The result of the last search of a session for a lease on a revoked name. */
export interface SessionCheck {
  readonly sessionNumber: number;
  /** Who renews a session of principal 1, whose leases can have any principal. Otherwise NONE. */
  readonly caller: number;
  readonly prefixes: readonly string[];
  /** The leases with tokens up to this revision are allowed. */
  revision: number;
  /** The slot of a lease that was not allowed, or NONE. */
  revoked: number;
}

export class LockRights {
  /** By session slot. */
  readonly sessions = new Map<number, SessionCheck>();
  private readonly prefixes = new Map<number, readonly string[]>();
  private version = -1;

  /** The prefixes under which a principal has the verb `lock`; none if it was removed. */
  prefixesOf(access: AccessTable, principal: number): readonly string[] {
    if (this.version !== access.version) this.prefixes.clear();
    this.version = access.version;
    const known = this.prefixes.get(principal);
    if (known !== undefined) return known;
    const record = access.get('principal', access.nameOf(principal) ?? '');
    const prefixes = (record?.number === principal ? record.roles : []).flatMap((role) => {
      if (role === ADMIN_ROLE) return '';
      const rules = access.get('role', role)?.rules ?? [];
      return rules.flatMap(({ prefix, verbs }) => (verbs.includes('lock') ? prefix : []));
    });
    this.prefixes.set(principal, prefixes.sort());
    return prefixes;
  }
}
